/** `folkmoot cert`: an authority of the cluster's own, and the certificates of its nodes and clients. */
import { withoutBrackets } from '../base/address.ts';
import { FolkmootError } from '../base/errors.ts';
import { type Command, ExitCode } from './command.ts';

export const certCommand: Command = {
  name: 'cert',
  summary: 'make the certificates of a cluster',
  details: `Creates a certificate authority (CA) for the cluster, a folder with a certificate for each host, and a folder "client" for clients. Start each node with its own folder as --tls-dir. If you run the command again in the same directory, it issues new certificates from the same CA: do that to add hosts, or before the old certificates expire. Running nodes load replaced certificates by themselves.

  folkmoot cert --dir=certs --hosts=10.0.0.1,10.0.0.2,10.0.0.3
  folkmoot start --tls-dir=certs/10.0.0.1 ...

When a machine is lost, revoke its certificates, and copy the new folders to all other nodes within an hour:

  folkmoot cert --dir=certs --hosts=10.0.0.1,10.0.0.2 --revoke=10.0.0.3

Keep ca.key somewhere safe: nodes do not need it.`,
  async run({ options, print }) {
    if (options.hosts.length === 0) {
      throw new FolkmootError(
        'OPTION_INVALID',
        '--hosts is missing',
        'Name the addresses of the nodes: --hosts=HOST,HOST.',
      );
    }
    const { makeCertificates } = await import('../node/tls/make-certificates.ts');
    const folders = await makeCertificates({
      folder: options.dir,
      hosts: options.hosts.map(withoutBrackets),
      altNames: options['alt-names'].map(withoutBrackets),
      days: options.days,
      revoke: options.revoke.map(withoutBrackets),
    });
    for (const folder of folders) print(folder);
    return ExitCode.ok;
  },
};

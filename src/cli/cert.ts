/** `folkmoot cert`: an authority of the cluster's own, and the certificates of its nodes and clients. */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { withoutBrackets } from '../base/address.ts';
import { FolkmootError } from '../base/errors.ts';
import { CLIENT_CA_FILE } from '../node/tls/client-authority.ts';
import { type Command, ExitCode } from './command.ts';

export const certCommand: Command = {
  name: 'cert',
  summary: 'make the certificates of a cluster',
  details: `Creates a certificate authority (CA) for the cluster, a folder with a certificate for each host, and a folder "client" for clients. Start each node with its own folder as --tls-dir. If you run the command again in the same directory, it issues new certificates from the same CA: do that to add hosts, or before the old certificates expire. Running nodes load replaced certificates by themselves.

  folkmoot cert --dir=certs --hosts=10.0.0.1,10.0.0.2,10.0.0.3
  folkmoot start --tls-dir=certs/10.0.0.1 ...

When a machine is lost, revoke its certificates, and copy the new folders to all other nodes within an hour:

  folkmoot cert --dir=certs --hosts=10.0.0.1,10.0.0.2 --revoke=10.0.0.3

Certificates that users log in with come from a second CA, and go to clients/USER. After the first one, and after a revocation, copy the nodes' folders to the nodes again:

  folkmoot cert --dir=certs --clients=app
  folkmoot cert --dir=certs --revoke-clients=app --clients=app

Keep ca.key and client-ca.key somewhere safe: nodes do not need them.`,
  async run({ options, print }) {
    const { dir: folder, hosts, days, clients: users, 'revoke-clients': revoke } = options;
    const isForUsers = users.length + revoke.length > 0;
    if (hosts.length === 0 && (!isForUsers || options.revoke.length > 0)) {
      throw new FolkmootError(
        'OPTION_INVALID',
        '--hosts is missing',
        'Name the addresses of the nodes: --hosts=HOST,HOST.',
      );
    }
    const { CLIENT_FOLDER, folderOf, makeCertificates } = await import('../node/tls/make-certificates.ts');
    const { makeClientCertificates, userFolderOf } = await import('../node/tls/make-client-certificates.ts');
    const { nodeFoldersIn, refuseDroppedRoots, shareClientAuthority } = await import('../node/tls/shared-files.ts');
    // Before anything is written.
    const issuedTo = hosts.length === 0 ? [] : [...hosts.map(withoutBrackets), CLIENT_FOLDER];
    refuseDroppedRoots(folder, 'ca.crt', [
      ...issuedTo.map((name) => folderOf(folder, name)),
      ...users.map((user) => userFolderOf(folder, user)),
    ]);
    if (isForUsers || existsSync(join(folder, CLIENT_CA_FILE)))
      refuseDroppedRoots(folder, CLIENT_CA_FILE, nodeFoldersIn(folder));
    const written: string[] = [];
    if (hosts.length > 0) {
      const request = {
        hosts: hosts.map(withoutBrackets),
        altNames: options['alt-names'].map(withoutBrackets),
        revoke: options.revoke.map(withoutBrackets),
      };
      written.push(...(await makeCertificates({ folder, days, ...request })));
    }
    if (isForUsers) written.push(...(await makeClientCertificates({ folder, users, revoke, days })));
    for (const each of new Set([...written, ...shareClientAuthority(folder)])) print(each);
    return ExitCode.ok;
  },
};

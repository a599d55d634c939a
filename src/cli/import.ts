/** `folkmoot import URL`: copies another database into a running cluster, as a client of both. */

import { FolkmootError } from '../base/errors.ts';
import { type Command, type CommandContext, ExitCode } from './command.ts';
import { importCassandra } from './import/cassandra/import-cassandra.ts';
import { CqlServer } from './import/cassandra/server.ts';

/** Resolves with false when something was left out. */
type Importer = (context: CommandContext) => Promise<boolean>;

const fromCassandra: Importer = ({ argument, options, print }) =>
  importCassandra({
    source: new CqlServer(argument, options['source-password']),
    target: new CqlServer(options.to ?? 'cassandra://127.0.0.1', options['target-password']),
    print,
  });

/** By the scheme of the source's URL. */
const IMPORTERS = new Map([
  ['cassandra', fromCassandra],
  ['cassandras', fromCassandra],
]);

export const importCommand: Command = {
  name: 'import',
  summary: 'copy another database into a cluster',
  details: `Copies schema and rows of a running Cassandra into a running cluster, with write times and times to live. After a break, the same command goes on where it was. Exits with 1 if anything was left out.

  folkmoot import cassandra://old-host
  folkmoot import cassandra://reader@old-host/shop --to cassandras://admin@node-1`,
  argument: { name: 'source', description: 'URL of what to copy' },
  async run(context) {
    const importer = IMPORTERS.get(context.argument.split('://')[0] ?? '');
    if (importer === undefined) {
      const schemes = [...IMPORTERS.keys()].map((scheme) => `${scheme}://`);
      throw new FolkmootError(
        'OPTION_INVALID',
        'The source is of no known kind.',
        `Begin it with ${schemes.join(' or ')}.`,
      );
    }
    return (await importer(context)) ? ExitCode.ok : ExitCode.failed;
  },
};

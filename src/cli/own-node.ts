/**
 * A command that is given no host finds the node of its machine by that node's config file. It takes only the address and the CA:
 * the file's other options, such as `keep` or `superuser`, would change what the command does.
 *
 * Without the flag `--config`, whatever listens at the default address comes first. A command that is meant for a trial cluster or
 * a tunnel there must not go to the production node beside it.
 */
import { existsSync } from 'node:fs';
import { connect } from 'node:net';
import { join } from 'node:path';
import { isWildcard } from '../base/address.ts';
import { FolkmootError } from '../base/errors.ts';
import { formatAddress } from '../base/network.ts';
import { type OptionSources, type ResolvedOptions, resolveOptions, valuesInFile } from '../base/option-values.ts';
import { NODE_CONFIG_FILE } from '../base/options/node-options.ts';
import type { CommandName } from '../base/options/option-spec.ts';
import { OPTIONS, type OptionValues } from '../base/options.ts';
import { readConfigFile } from '../node/config-file.ts';

const ADDRESS_OPTIONS = ['listen', 'announce', 'admin-port', 'tls-dir', 'client-tls'] as const;
const DEFAULT_HOST = OPTIONS.host.default;
const PROBE_MS = 1_000;

type NodeConfig = Pick<OptionValues, (typeof ADDRESS_OPTIONS)[number]>;

/** Where a process on a node's machine reaches its admin port. */
export function ownNodeOf({
  listen,
  announce,
  'tls-dir': certificates,
}: NodeConfig): Pick<OptionValues, 'host' | 'ca'> {
  // A certificate is for the announced name.
  const host = isWildcard(listen) ? ((certificates && announce) ?? DEFAULT_HOST) : listen;
  return { host, ca: certificates && join(certificates, 'ca.crt') };
}

/** The options of a command that asks a running node. */
export async function loadClientOptions(
  command: CommandName,
  flags: OptionSources['flags'],
  environment: OptionSources['environment'],
  usualFile: string = NODE_CONFIG_FILE,
): Promise<ResolvedOptions> {
  const sources = { flags, environment, exists: existsSync };
  const told = resolveOptions(command, sources);
  // A node tells its own children where it is.
  if (told.given.has('host') || told.values.supervised) return told;
  if (!told.given.has('config') && !existsSync(usualFile)) return told;
  const { config: path = usualFile, 'admin-port': port } = told.values;
  const isNamed = flags['config'] !== undefined;
  const passOver = (reason: string): ResolvedOptions => ({
    ...told,
    warnings: [...told.warnings, `using ${formatAddress(DEFAULT_HOST, port)}: ${reason}`],
  });
  let node: NodeConfig;
  try {
    node = valuesInFile(ADDRESS_OPTIONS, { ...sources, file: { path, values: await readConfigFile(path) } });
  } catch (error) {
    if (isNamed || !(error instanceof FolkmootError)) throw error;
    return passOver(error.message);
  }
  if (isNamed || !(await isListening(port))) return directedAt(node, told);
  if (!isAtDefault(node, port))
    return passOver(`something listens there. For the configured node, add --config=${path}`);
  const lacksAuthority = node['tls-dir'] !== undefined && node['client-tls'] === 'required' && !told.given.has('ca');
  return lacksAuthority ? directedAt(node, told) : told;
}

function directedAt(node: NodeConfig, told: ResolvedOptions): ResolvedOptions {
  const { values, given } = told;
  const { host, ca } = ownNodeOf(node);
  const port = (given.has('admin-port') ? values : node)['admin-port'];
  return { ...told, values: { ...values, host, 'admin-port': port, ca: values.ca ?? ca } };
}

function isAtDefault({ listen, 'admin-port': own }: NodeConfig, port: number): boolean {
  return own === port && (isWildcard(listen) || listen === DEFAULT_HOST || listen === 'localhost');
}

/** A closed port refuses at once, so silence counts as a busy listener. */
function isListening(port: number): Promise<boolean> {
  const socket = connect({ host: DEFAULT_HOST, port, timeout: PROBE_MS });
  return new Promise<boolean>((resolve) => {
    socket.on('error', () => resolve(false));
    for (const event of ['connect', 'timeout']) socket.once(event, () => resolve(true));
  }).finally(() => socket.destroy());
}

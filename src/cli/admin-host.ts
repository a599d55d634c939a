/** Which admin port `--host` and `--admin-port` mean. */

import { readFileSync, statSync } from 'node:fs';
import { type AdminAddress, AdminClient, type AdminLogin } from '../admin/admin-client.ts';
import type { ClusterStatus, NodeStatus } from '../admin/cluster-status.ts';
import { machinesOf } from '../admin/machine-status.ts';
import { canonicalHost, parseAddress } from '../base/address.ts';
import { FolkmootError } from '../base/errors.ts';
import { formatAddress } from '../base/network.ts';
import type { OptionValues } from '../base/options.ts';
import { readIdentity } from '../clients/identity.ts';
import { type CommandContext, ExitCode, type Subcommand } from './command.ts';
import { findPassword } from './password.ts';

export function adminClient(options: OptionValues, address = options.host): AdminClient {
  const { host, port } = parseAddress(address, options['admin-port'], 'host');
  return clientAt(options, host, port);
}

/** Who asks, by what the command was told: it may have to say so to several nodes, and a pipe or a person tells it once. */
const logins = new WeakMap<OptionValues, Promise<AdminLogin | null>>();

/** The admin port of another node than `--host` names. */
export function adminClientOf(options: OptionValues, { host, ports }: NodeStatus): AdminClient {
  return clientAt(options, host, ports.admin);
}

function clientAt(options: OptionValues, host: string, port: number): AdminClient {
  const login = (): Promise<AdminLogin | null> => {
    // The password in a file may have been changed since. A pipe can be read only once.
    const known = hasPasswordFile(options) ? loginOf(options) : (logins.get(options) ?? loginOf(options));
    logins.set(options, known);
    return known;
  };
  const address = { host, port, ca: authority(options.ca), identity: identityOf(options), login };
  return new AdminClient(address, options['timeout-ms']);
}

export function hasPasswordFile({ password, 'password-file': file }: OptionValues): boolean {
  try {
    return password === undefined && file !== undefined && statSync(file).isFile();
  } catch {
    // Reading it names the problem.
    return false;
  }
}

/** Asked for only when the node wants to know. Null when nobody has said it. */
async function loginOf(options: OptionValues): Promise<AdminLogin | null> {
  const { user } = options;
  if (user === undefined) return null;
  const password = await findPassword({
    given: options.password,
    file: options['password-file'],
    fileOption: 'password-file',
    question: process.stdin.isTTY ? `Password of ${user}: ` : null,
  });
  return { user, password };
}

function identityOf({ ca, 'client-cert': certFile, 'client-key': keyFile }: OptionValues): AdminAddress['identity'] {
  if (certFile === undefined && keyFile === undefined) return undefined;
  const cure = 'Give --client-cert, --client-key and --ca, as "folkmoot cert --clients" writes them.';
  if (certFile === undefined || ca === undefined)
    throw new FolkmootError('OPTION_INVALID', `--${ca === undefined ? 'ca' : 'client-cert'} is missing`, cure);
  return readIdentity(certFile, keyFile, cure);
}

function authority(file: string | undefined): Buffer | undefined {
  if (file === undefined) return undefined;
  try {
    return readFileSync(file);
  } catch (error) {
    throw new FolkmootError('OPTION_INVALID', `cannot read ${file}`, 'Set --ca to the ca.crt of the cluster.', {
      cause: error,
    });
  }
}

/** A node by id, name, host or host:port. A host means the machine's first process. */
export function findNode(status: ClusterStatus, wanted: string): NodeStatus {
  const found = status.nodes.filter(
    ({ id, name, host, ports, sibling }) =>
      wanted === String(id) ||
      wanted === name ||
      (canonicalHost(wanted) === host && sibling === undefined) ||
      wanted === formatAddress(host, ports.admin),
  );
  const [node] = found;
  const names = machinesOf(status.nodes)
    .map((candidate) => candidate.name)
    .join(', ');
  if (node === undefined) {
    throw new FolkmootError('NOT_FOUND', `the cluster has no node "${wanted}"`, `It has ${names}.`);
  }
  if (found.length > 1) {
    throw new FolkmootError('BAD_REQUEST', `"${wanted}" means more than one node`, `Use one of ${names}.`);
  }
  return node;
}

/** A subcommand that works through the node on --host. */
export function throughNode(
  run: (client: AdminClient, words: readonly string[], context: CommandContext) => Promise<ExitCode> | Promise<void>,
): Subcommand['run'] {
  return async (context) => (await run(adminClient(context.options), context.words, context)) ?? ExitCode.ok;
}

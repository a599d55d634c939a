/** Whether a process that asks to join is taken in, and as which node: a pure function of the metadata. */
import { shellLine } from '../../base/shell-line.ts';
import { FIRST_VERSION, tooOldFor } from '../cluster-version.ts';
import type { Sibling } from '../machines.ts';
import type { ClusterRecord, Metadata, NodeRecord } from '../metadata/metadata.ts';
import type { JoinRequest } from './cluster-messages.ts';

/** The record that the process has already, or a new one. Throws with cause and cure to refuse it. */
export function admit(state: Metadata, cluster: ClusterRecord, request: JoinRequest): NodeRecord {
  const { version = FIRST_VERSION } = cluster;
  if (request.version < version) throw new Error(tooOldFor(version));
  const { token, redisId, name, host, zone, ports, announced, sibling } = request;
  const nodes = [...state.nodes.values()];
  const own = nodes.find((known) => known.token === token);
  if (own !== undefined) return own;
  if (sibling !== undefined) refuseStraySibling(state, sibling);
  for (const known of nodes) refuseDouble(known, request);
  const place = cluster.initialMembers.findIndex((member) => member.host === host && member.port === ports.peer);
  // An id is given out once: that of a removed node stays taken.
  const isFree = place >= 0 && sibling === undefined && !state.nodes.has(place + 1) && !state.removed.has(place + 1);
  const isAwaited = state.tablets.size === 0;
  return {
    id: isFree ? place + 1 : cluster.nextNode,
    redisId,
    name,
    host,
    zone,
    ports,
    announced,
    token,
    sibling: sibling && { machine: sibling.machine, number: sibling.number },
    processes: isAwaited ? request.processes : undefined,
  };
}

function refuseDouble(known: NodeRecord, { name, host, ports }: JoinRequest): void {
  if (known.host === host && known.ports.peer === ports.peer) {
    throw new Error(
      `${host}:${ports.peer} is node ${known.id} of this cluster already, and the folder of the node that asks is not that node's: if that node is gone for good, remove it first with "folkmoot remove ${shellLine(known.name)}"; else start it with its own folder, or give this one another address or --peer-port`,
    );
  }
  if (known.name === name)
    throw new Error(`the name ${name} is taken by node ${known.id}: give this node another one by --name`);
}

function refuseStraySibling({ nodes }: Metadata, { machine, number }: Sibling): void {
  const first = nodes.get(machine);
  if (first === undefined)
    throw new Error(`node ${machine} is no member of this cluster: start this machine with an empty data folder`);
  if (first.sibling !== undefined)
    throw new Error(
      `${first.name} is not the first process of its machine: join as a process of node ${first.sibling.machine}`,
    );
  if (first.leaving === true) {
    throw new Error(
      `${first.name} is being removed from the cluster: when that is done, start the machine with an empty data folder`,
    );
  }
  const twin = [...nodes.values()].find(({ sibling }) => sibling?.machine === machine && sibling.number === number);
  if (twin === undefined) return;
  const cure =
    twin.leaving === true
      ? 'it is being removed, and this one joins when that is done'
      : `if its folder is lost, remove it first with "folkmoot remove ${shellLine(twin.name)}"; else start it with its own folder`;
  throw new Error(`process ${number} of ${first.name} is node ${twin.id} of this cluster already: ${cure}`);
}

/** How each kind of fault is carried out. */

import type { Fault } from '../fault.ts';
import type { FaultKind } from '../plan.ts';
import { clients } from './clients.ts';
import { clock } from './clocks.ts';
import { corrupt, diskFull, rollBack } from './disk.ts';
import { address, addressAll, container, signalGroup } from './machines.ts';
import { move, remove, reshape, transfer } from './members.ts';
import { bridge, halves, isolate, link, oneWay, ring } from './network.ts';
import {
  kill,
  killAll,
  killLeader,
  killProcess,
  killSupervisor,
  pause,
  pauseLeader,
  pauseProcess,
  restart,
} from './processes.ts';
import { revoke } from './revocation.ts';
import { schema } from './schema.ts';
import { packetLoss, slowDisk } from './sickness.ts';
import { sqlOperator } from './sql-operator.ts';

export const carryOut: Readonly<Record<FaultKind, Fault>> = {
  kill,
  'kill-leader': killLeader,
  'kill-all': killAll,
  pause,
  'pause-leader': pauseLeader,
  restart,
  isolate,
  halves,
  bridge,
  ring,
  'one-way': oneWay,
  'disk-full': diskFull,
  corrupt,
  move,
  remove,
  transfer,
  reshape,
  clients,
  clock,
  schema,
  address,
  'address-all': addressAll,
  container,
  'signal-group': signalGroup,
  'sql-operator': sqlOperator,
  revoke,
  'roll-back': rollBack,
  link,
  'packet-loss': packetLoss,
  'slow-disk': slowDisk,
  'kill-process': killProcess,
  'pause-process': pauseProcess,
  'kill-supervisor': killSupervisor,
};

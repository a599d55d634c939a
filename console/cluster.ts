/** What every page is given, and small questions about it. */
import { createContext } from 'preact';
import { useContext } from 'preact/hooks';
import type { NodeStatus, TabletStatus } from '../src/admin/cluster-status.ts';
import type { DoorName, Live, Session } from '../src/admin/console-api.ts';
import { isCutOff } from '../src/admin/cut-off.ts';
import type { MachineStatus } from '../src/admin/machine-status.ts';
import type { Action } from './actions.ts';
import { DOORS } from './format.ts';

export type WholeLive = Live & { readonly tablets: readonly TabletStatus[] };
export type Tone = 'good' | 'warning' | 'bad' | 'neutral';

export interface Cluster {
  readonly live: WholeLive;
  /** The last ones, oldest first. */
  readonly recent: readonly Pick<Live, 'now_ms' | 'doors'>[];
  readonly session: Session;
  /** False where it is known that the node would refuse. */
  readonly mayChange: boolean;
  /** Opens the dialog of an action. */
  propose(action: Action): void;
  askToLogIn(): void;
}

export const ClusterContext = createContext<Cluster | null>(null);

export function useCluster(): Cluster {
  return useContext(ClusterContext) as Cluster;
}

export function nameOf({ status }: Live, node: number): string {
  return status.nodes.find(({ id }) => id === node)?.name ?? (node === status.self ? 'this node' : `node ${node}`);
}

export function openDoors({ status }: Live): DoorName[] {
  return DOORS.filter((door) => status.nodes.some(({ ports }) => ports[door] !== 0));
}

/** What a node leads, in words. A node without a majority does not know that of the others. */
export function leadsText({ status }: Live, node: number | undefined, known: string): string {
  return isCutOff(status) && node !== status.self ? 'What it leads is unknown here' : `Leads ${known}`;
}

export function consoleOf({ host, ports }: NodeStatus): string {
  return `${location.protocol}//${host.includes(':') ? `[${host}]` : host}:${ports.admin}/${location.hash}`;
}

export function stateOf(
  node: NodeStatus | MachineStatus,
  { status }: Live,
): { readonly tone: Tone; readonly text: string } {
  if (!node.alive) return { tone: 'bad', text: isCutOff(status) ? 'No answer' : 'Down' };
  if (node.diskFull) return { tone: 'bad', text: 'Disk full' };
  if ('processes' in node && node.processes.some(({ alive }) => !alive)) return { tone: 'bad', text: 'Process down' };
  if (node.leaving) return { tone: 'warning', text: 'Leaving' };
  if (node.sick) return { tone: 'warning', text: 'Degraded' };
  if (node.catalogBehind) return { tone: 'warning', text: 'Behind' };
  return node.drained ? { tone: 'warning', text: 'Drained' } : { tone: 'good', text: 'Up' };
}

/** As the exit code of `folkmoot doctor` has it: advice leaves a cluster healthy. */
export function healthOf({ status, findings, tablets }: WholeLive): { readonly tone: Tone; readonly text: string } {
  if (tablets.length === 0) return { tone: 'bad', text: 'Not formed' };
  if (isCutOff(status)) return { tone: 'bad', text: 'No majority here: ask another node' };
  if (findings.some(({ code }) => code === 'no-majority')) return { tone: 'bad', text: 'No majority' };
  if (findings.some(({ severity }) => severity === 'error')) return { tone: 'bad', text: 'Needs attention' };
  if (findings.some(({ severity }) => severity === 'warning')) return { tone: 'warning', text: 'Warnings' };
  return { tone: 'good', text: 'Healthy' };
}

/** What a measurement of the Cassandra door has found: every round of every point. */
import type { Machine } from '../measure/machine.ts';
import type { CqlPoint, CqlResult } from './load.ts';

export type CqlSide = 'folkmoot' | 'cassandra';

export const WITH_TLS = ' with TLS';
export type CqlRow = `${CqlPoint}${'' | typeof WITH_TLS}`;

export interface CqlResults {
  readonly machine: Machine;
  readonly nodes: number;
  readonly clients: number;
  readonly seconds: number;
  readonly rounds: Readonly<Record<CqlSide, Partial<Record<CqlRow, readonly CqlResult[]>>>>;
  /** How long each point ran before its rate was steady. */
  readonly warmup_s: Readonly<Record<CqlSide, Partial<Record<CqlRow, number>>>>;
}

/** How far a run has come. It is saved in the run's folder after each step, so that a run of hours can be resumed. */
import { existsSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { deserialize, serialize } from 'node:v8';
import type { Addresses } from '../servers/folkmoot.ts';
import type { Reading } from '../soak/samples.ts';

export interface Checkpoint {
  readonly addresses?: Addresses | undefined;
  /** A row of the report for each step that is done. */
  readonly rows: string[];
  readonly readings: Reading[][];
  /** The values of the sample. */
  readonly known: Map<string, string>;
}

export function readCheckpoint(folder: string): Checkpoint {
  const path = join(folder, 'checkpoint');
  return existsSync(path) ? deserialize(readFileSync(path)) : { rows: [], readings: [], known: new Map() };
}

export function saveCheckpoint(folder: string, checkpoint: Checkpoint): void {
  const path = join(folder, 'checkpoint');
  writeFileSync(`${path}.new`, serialize(checkpoint));
  renameSync(`${path}.new`, path);
}

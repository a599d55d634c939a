/** What a node's server needs in order to start: the machine, its programs, and the settings in its files. */
import { type OrderedValues, orderedValuesIn, SettingsOrder } from '../../server/required-settings.ts';
import { settingLine } from '../../server/settings.ts';
import type { Settings } from '../setting-rules.ts';

export const MEMORY_GB = { small: 2, large: 4 } as const;

export function fitsInto(memory_gb: number, settings: Settings): boolean {
  return Number.parseInt(settings['shared_buffers'] ?? '0', 10) <= memory_gb;
}

/** What the node's process knows of the starts of its server, and forgets when it ends. */
export class StartMemory {
  readonly order = new SettingsOrder();
  /** The record's settings that were written to the files last. */
  applied: Settings | null = null;
  /** The server has ended by itself. */
  hasFailed = false;
  /** Starts in a row. */
  failures = 0;
  /** Restarts with lower settings since the last promotion. */
  failedToLower = 0;
  upgradeProblem = '';
}

export class SimInstallation {
  memory_gb: number = MEMORY_GB.large;
  /** It has the programs up to this major version. */
  newestVersion = Number.POSITIVE_INFINITY;
  settings: Settings = {};
  starts = new StartMemory();

  get fits(): boolean {
    return fitsInto(this.memory_gb, this.settings);
  }

  get wanted(): OrderedValues {
    const lines = Object.entries(this.settings).map(([name, value]) => settingLine(name, value));
    return orderedValuesIn(lines.join(''), 15);
  }
}

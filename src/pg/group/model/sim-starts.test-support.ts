/** What settings and versions do to starts and promotions. `SettingsOrder` and `upgradeDue` decide, as for real servers. */
import { alwaysKept } from '../../server/user-settings.ts';
import type { GroupRecord } from '../group-record.ts';
import { upgradeDue } from '../upgrade.ts';
import type { BrokenRules } from './broken-rules.test-support.ts';
import type { ModelClock } from './model-clock.test-support.ts';
import type { Oracles } from './oracles.test-support.ts';
import type { SimNode } from './sim-node.test-support.ts';

const UPGRADE_FAILS = 0.3;

export interface SimStartsOptions {
  readonly clock: ModelClock;
  readonly rules: BrokenRules;
  readonly oracles: Oracles;
}

export class SimStarts {
  readonly #options: SimStartsOptions;

  constructor(options: SimStartsOptions) {
    this.#options = options;
  }

  applySettings({ installation }: SimNode, { settings }: GroupRecord): void {
    if (installation.starts.applied === settings) return;
    installation.starts.applied = settings;
    installation.settings = settings;
  }

  /** Whether a standby ends because its primary has more of a setting. */
  isOutgrown({ server, installation }: SimNode): boolean {
    if (server.is !== 'standby' || server.compareSettings()) return false;
    installation.starts.hasFailed = true;
    return true;
  }

  /** False when it does not start. */
  startStandby(node: SimNode): boolean {
    const { rules, oracles } = this.#options;
    const { server, installation } = node;
    const { starts, wanted, fits } = installation;
    const needed = rules.has('ignores-the-control-file') ? wanted : server.needed;
    const hasFailed = starts.hasFailed && !rules.has('forgets-what-the-failed-start-had');
    server.values = new Map([...wanted, ...starts.order.startStandby(wanted, needed, hasFailed)]);
    starts.hasFailed = !fits || server.version > installation.newestVersion || !server.compareFromCheckpoint();
    if (!fits && !rules.has('keeps-bad-settings')) installation.settings = alwaysKept(installation.settings);
    if (!starts.hasFailed && starts.failures > 0) starts.applied = null;
    starts.failures = starts.hasFailed ? starts.failures + 1 : 0;
    oracles.checkStarts(node);
    return !starts.hasFailed;
  }

  /** False when the server has ended over it. */
  promote(node: SimNode, record: GroupRecord): boolean {
    const { rules, oracles } = this.#options;
    const { starts, wanted } = node.installation;
    if (rules.has('lowers-again-and-again')) starts.order.promoted();
    const lowers = !rules.has('never-lowers') && starts.order.tryToLower(wanted) !== '';
    if (lowers && !this.#restartAsPrimary(node)) {
      starts.failedToLower++;
      oracles.checkStarts(node);
      return false;
    }
    oracles.checkLowered(node);
    node.server.promote(record.epoch);
    starts.order.promoted();
    starts.failedToLower = 0;
    const version = rules.has('upgrades-in-every-epoch') ? (record.upgrade?.version ?? 0) : upgradeDue(record);
    return version === 0 || this.#upgrade(node, version);
  }

  #upgrade(node: SimNode, version: number): boolean {
    const { clock, oracles } = this.#options;
    const { server, installation } = node;
    oracles.noteUpgradeAttempt(version);
    const fails = !installation.fits || version > installation.newestVersion || clock.chance(UPGRADE_FAILS);
    installation.starts.upgradeProblem = fails ? 'pg_upgrade failed' : '';
    if (!this.#restartAsPrimary(node)) return false;
    if (!fails) server.upgrade(version);
    return true;
  }

  #restartAsPrimary({ server, installation }: SimNode): boolean {
    const { starts, wanted, fits } = installation;
    server.values = new Map([...wanted, ...starts.order.startPrimary(wanted)]);
    starts.hasFailed = !fits;
    return fits;
  }
}

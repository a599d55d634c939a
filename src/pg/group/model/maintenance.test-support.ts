/** Operators who change settings (good, bad and ordered ones), resize machines and upgrade, while all else goes on. */
import type { GroupAnswer } from '../group-calls.ts';
import { refusalAfterTrial, type Settings, withSetting } from '../setting-rules.ts';
import { obstacleIn } from '../upgrade.ts';
import type { Nemesis, NemesisOptions } from './nemesis.test-support.ts';
import type { Oracles } from './oracles.test-support.ts';
import { fitsInto, MEMORY_GB } from './sim-installation.test-support.ts';
import type { SimNode } from './sim-node.test-support.ts';
import { FIRST_VERSION } from './sim-server.test-support.ts';

const CHOICES = [
  // Good everywhere, on large machines only, and nowhere.
  { name: 'shared_buffers', values: ['1GB', '3GB', '3GB', '999GB', null] },
  { name: 'max_connections', values: ['50', '200', '300', null] },
  { name: 'max_locks_per_transaction', values: ['32', '128', null] },
] as const;

export interface MaintenanceOptions extends NemesisOptions {
  readonly nemesis: Nemesis;
  readonly oracles: Oracles;
}

export class Maintenance {
  readonly #options: MaintenanceOptions;
  #isOver = false;
  #askedVersion = FIRST_VERSION;

  constructor(options: MaintenanceOptions) {
    this.#options = options;
  }

  begin(): void {
    const { clock, nodes, metadata, oracles } = this.#options;
    clock.after(clock.between(50, 500), () => {
      if (this.#isOver) return;
      this.begin();
      oracles.checkSettings(metadata.record);
      const node = this.#pick(nodes);
      if (!node.isUp || node.isPaused || !metadata.record.hasServed) return;
      const kind = clock.between(0, 9);
      if (kind <= 6) this.#set(node);
      else if (kind === 7) node.installation.memory_gb = this.#pick(Object.values(MEMORY_GB));
      else this.#upgrade(node);
    });
  }

  end(): void {
    this.#isOver = true;
  }

  #set(node: SimNode): void {
    const { metadata, oracles, rules } = this.#options;
    const { name, values } = this.#pick(CHOICES);
    const value = this.#pick(values);
    let answer = this.#tryOnPrimary(node, withSetting(metadata.recordOf(node).settings, name, value));
    if (rules.has(answer === null ? 'sets-without-a-primary' : 'sets-without-a-trial')) answer = { afterRestart: [] };
    const refusal = refusalAfterTrial(rules.has('resets-only-with-a-primary') ? (value ?? '') : value, answer);
    if (refusal === null) metadata.tell(node, { type: 'set', name, value });
    else if (value === null) oracles.violations.push(`${name} cannot be reset: ${refusal.message}`);
  }

  #tryOnPrimary(node: SimNode, settings: Settings): GroupAnswer | null {
    const { nodes, members, network } = this.#options;
    const primary = nodes.find((each) => members.isOpen(each) && network.reaches(node, each));
    if (primary === undefined) return null;
    return fitsInto(primary.installation.memory_gb, settings) ? { afterRestart: [] } : { problem: 'out of memory' };
  }

  /** To a version that is new each time, and that the operator may have forgotten to install on a machine. */
  #upgrade(node: SimNode): void {
    const { clock, nodes, network, metadata, rules } = this.#options;
    const version = ++this.#askedVersion;
    const present = nodes.filter(({ isGone, isLeaving }) => !isGone || !isLeaving);
    for (const { installation } of present) {
      installation.newestVersion = clock.chance(0.9) ? version : Math.min(installation.newestVersion, version - 1);
    }
    const isReady = present.every((other) => {
      const answer = other.installation.newestVersion >= version ? { yes: true } : { problem: 'not found' };
      return obstacleIn(`node-${other.id}`, network.reaches(node, other) ? answer : null) === '';
    });
    if (!isReady && !rules.has('upgrades-without-asking')) return;
    metadata.tell(node, { type: 'upgrade', epoch: metadata.recordOf(node).epoch, version });
    if (clock.chance(0.5)) clock.after(clock.between(200, 4_000), () => this.#strikeUpgrade());
  }

  /** While servers have data of both versions. */
  #strikeUpgrade(): void {
    const { clock, nodes, metadata, nemesis } = this.#options;
    const { primary, phase } = metadata.record;
    const node = nodes[primary - 1];
    if (!this.#isOver && node !== undefined && phase !== 'serving') nemesis.kill(node, clock.between(50, 3_000));
  }

  #pick<T>(choices: readonly T[]): T {
    return choices[this.#options.clock.between(0, choices.length - 1)] as T;
  }
}

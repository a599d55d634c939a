/**
 * `start --backup-to`: the node that leads the metadata group runs `folkmoot backup --follow`, unless the cluster is a standby. While two
 * nodes think that they lead, the target's lease keeps one out.
 */
import { parseRetention } from '../../backup/repository/retention.ts';
import { ScheduleNotes } from '../../backup/schedule-notes.ts';
import type { Logger } from '../../base/log.ts';
import { environmentName, type OptionValues, optionsOf } from '../../base/options.ts';
import type { Schedule } from '../../cluster/backup/schedules.ts';
import { FIRST_PRIMARY, hasOwnData } from '../../cluster/standby/transitions.ts';
import { ChildCommand } from './child-command.ts';
import { KeptWish } from './kept-wish.ts';
import { askerOf, childOptionsOf, type ParentNode, standbyRecordAt } from './parent-node.ts';
import { repositoryOptionsOf, scheduleOf } from './target.ts';
import { refuseMistypedBucket } from './target-slips.ts';

const LOOK_MS = 1_000;
const LOOKS_PER_OFFER = 10;

export class ScheduledBackup {
  readonly #schedule: Schedule;
  readonly #options: OptionValues;
  readonly #log: Logger;
  readonly #child: ChildCommand;
  #wish: KeptWish | undefined;
  #timer: NodeJS.Timeout | undefined;

  /** Rejects with OPTION_INVALID for what no backup could work with. The target itself is not asked: it may be down. */
  static async check(target: string, options: OptionValues, logger: Logger): Promise<ScheduledBackup> {
    refuseMistypedBucket(target);
    if (options.keep !== undefined) parseRetention(options.keep);
    const schedule = await scheduleOf(await repositoryOptionsOf(target, options), options, 'nodes');
    return new ScheduledBackup(schedule, options, logger);
  }

  private constructor(schedule: Schedule, options: OptionValues, logger: Logger) {
    this.#schedule = schedule;
    this.#options = options;
    this.#log = logger;
    this.#child = new ChildCommand('backup', logger);
  }

  start(node: ParentNode): void {
    const cluster = askerOf(node);
    const notes = new ScheduleNotes(cluster, this.#schedule);
    const wish = new KeptWish(
      async () => (await notes.history()).seal?.chain ?? null,
      // Without the lead, the next look ends the child.
      (message) => node.leadsMetadata && this.#child.isWriter && this.#child.send(message),
    );
    this.#wish = wish;
    let looks = 0;
    const look = async (): Promise<void> => {
      const isDue = hasOwnData((await standbyRecordAt(cluster)) ?? FIRST_PRIMARY);
      // From every node, so that the cluster expects the backup even if the leader lacks the option.
      if (isDue && looks++ % LOOKS_PER_OFFER === 0) void notes.note('offered');
      if (!isDue || !node.leadsMetadata) await this.#child.end();
      else if (this.#child.mayStart) this.#run(node, notes);
      if (isDue) await wish.look();
    };
    this.#timer = setInterval(() => void look(), LOOK_MS).unref();
  }

  /** False where another node or command runs the backup. */
  takeFull(): boolean {
    return this.#wish?.make() ?? false;
  }

  keepWish(): void {
    this.#wish?.keep();
  }

  async stop(): Promise<void> {
    clearInterval(this.#timer);
    await this.#child.end();
  }

  #run(node: ParentNode, notes: ScheduleNotes): void {
    const { target } = this.#schedule;
    this.#log.info({ target }, 'this node runs the backup');
    const values = childOptionsOf(node, this.#options);
    const variables = optionsOf('backup')
      .filter(([name]) => values[name] !== undefined && name !== 'supervised')
      .map(([name]) => [environmentName(name), String(values[name])]);
    this.#child.start(
      ['backup', target, '--follow'],
      Object.fromEntries(variables),
      (failure) => void notes.note('failed', failure),
    );
  }
}

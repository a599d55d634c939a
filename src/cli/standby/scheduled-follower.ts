/** The node that leads the metadata of a standby runs its follower. Any node may have to, since a command can make a cluster a standby. */
import { setTimeout as sleep } from 'node:timers/promises';
import { openTarget } from '../../backup/repository/repository.ts';
import { FolkmootError } from '../../base/errors.ts';
import type { Logger } from '../../base/log.ts';
import type { OptionValues } from '../../base/options.ts';
import type { Asker } from '../../cluster/backup/messages.ts';
import type { StandbyRecord } from '../../cluster/catalog/standby-record.ts';
import { METADATA_TABLET } from '../../cluster/metadata/metadata.ts';
import type { FollowerNote } from '../../cluster/standby/standby-health.ts';
import { hasOwnData } from '../../cluster/standby/transitions.ts';
import { ChildCommand } from '../backup/child-command.ts';
import { askerOf, childOptionsOf, type ParentNode, standbyRecordAt } from '../backup/parent-node.ts';
import { standbyRepositoryOptionsOf } from '../backup/target.ts';
import { followedTarget, settingsOf, standbyTargetOf } from './standby-target.ts';

const LOOK_MS = 1_000;
const COPY_POLL_MS = 200;

/** Gives the target of `--standby-of`. Rejects with OPTION_INVALID for what no standby could work with; the target itself may be down. */
export async function checkStandbyOptions(options: OptionValues): Promise<string | undefined> {
  if (options['standby-of'] === undefined) return undefined;
  const target = standbyTargetOf(options['standby-of']);
  const repository = await standbyRepositoryOptionsOf(target, options);
  await openTarget(repository);
  const isSameServer = !target.startsWith('s3://') || repository.s3?.endpoint === options['s3-endpoint'];
  if (isSameServer && target === settingsOf(target, options).backupTo)
    throw new FolkmootError(
      'OPTION_INVALID',
      '--standby-of and --backup-to name the same target',
      'Give each cluster a folder or prefix of its own.',
    );
  return target;
}

export class ScheduledFollower {
  readonly #node: ParentNode;
  readonly #cluster: Asker;
  readonly #options: OptionValues;
  readonly #log: Logger;
  readonly #child: ChildCommand;
  readonly #timer = setInterval(() => void this.#look(), LOOK_MS).unref();
  #isStopped = false;
  /** What the child follows. */
  #target = '';

  constructor(node: ParentNode, options: OptionValues, logger: Logger) {
    this.#node = node;
    this.#cluster = askerOf(node);
    this.#options = options;
    this.#log = logger;
    this.#child = new ChildCommand('follower', logger);
  }

  /** Of a node that has started: resolves when the doors take clients. */
  async whenCopied(): Promise<void> {
    let record = await standbyRecordAt(this.#cluster);
    if (record === undefined && this.#options['standby-of'] !== undefined)
      this.#log.warn(
        {},
        'this cluster was not formed as a standby and takes writes; --standby-of counts only after `folkmoot standby switch`',
      );
    for (; record?.phase === 'copying' && !this.#isStopped; record = await standbyRecordAt(this.#cluster))
      await sleep(COPY_POLL_MS);
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    clearInterval(this.#timer);
    await this.#child.end();
  }

  async #look(): Promise<void> {
    const record = this.#node.leadsMetadata ? await standbyRecordAt(this.#cluster) : undefined;
    const target =
      record !== undefined && needsFollower(record) && !this.#isStopped ? followedTarget(record, this.#options) : '';
    if (target !== '' && this.#child.mayStart) this.#start(target);
    else if (target !== this.#target) await this.#child.end();
  }

  #start(target: string): void {
    this.#target = target;
    this.#log.info({ target }, 'this node runs the follower');
    this.#child.start(['standby', 'follow', target], {}, (failure) => {
      const note: FollowerNote = { ...settingsOf(target, this.#options), progress: '', isIdle: false, failure };
      this.#cluster.ask('standby-note', note, { leaderOf: METADATA_TABLET }).catch(() => undefined);
    });
    this.#child.send(childOptionsOf(this.#node, this.#options));
  }
}

function needsFollower(record: StandbyRecord): boolean {
  return !hasOwnData(record) || record.owesMark === true;
}

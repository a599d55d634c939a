/** Sends the SQL of a standby's step from the target to the servers of each group (docs/internals/standby-sql.md). */

import { randomUUID } from 'node:crypto';
import { FolkmootError } from '../../base/errors.ts';
import { type AskOptions, unavailable } from '../../cluster/backup/messages.ts';
import type { Step } from '../../cluster/catalog/standby-record.ts';
import type { NodeId } from '../../cluster/view.ts';
import { type Content, PIECE_BYTES } from '../../pg/backup/calls.ts';
import { within } from '../../pg/backup/patience.ts';
import type { FeedPlan } from '../../pg/feed/feed-calls.ts';
import { isQuorum } from '../../pg/feed/feed-rules.ts';
import type { GroupPoint, SqlPoint } from '../../pg/feed/sql-point.ts';
import type { GroupId, GroupRecord } from '../../pg/group/group-record.ts';
import { Progress } from '../progress.ts';
import { listedSeal } from '../repository/repository.ts';
import type { Seal } from '../repository/types.ts';
import type { SqlFollower, Stretch } from '../standby/parts.ts';
import { askSql } from './ask.ts';
import type { SqlOptions } from './capture.ts';
import { bytesOf, groupsIn, type Piece } from './detail.ts';
import { type GroupStep, placeParts, planStep } from './follow-plan.ts';

type Group = FeedPlan['groups'][number];

/** How long a quorum waits for the other servers. One that is left behind copies what it lacks, which for a base is all of it. */
const GRACE_MS = { log: 100, base: 10_000 };
const READS_MAX = 16;

export class PostgresFollower implements SqlFollower {
  readonly #options: SqlOptions;

  constructor(options: SqlOptions) {
    this.#options = options;
  }

  async stage(step: Step, { seals }: Stretch): Promise<SqlPoint> {
    const parts = groupsIn(seals.at(-1));
    const { result: plan } = await askSql(this.#options.link, 'sql-feed-plan', {
      step: step.number,
      count: parts.length,
    });
    // A group that is fed stays at its last point if the primary gives up SQL.
    if (parts.length === 0) return plan.before;
    const before = step.isCopy ? {} : plan.before;
    const places = placeParts(
      parts,
      plan.groups.map(({ id }) => id),
      before,
    );
    const point: Record<GroupId, GroupPoint> = {};
    for (const group of plan.groups) {
      const part = places.get(group.id);
      const from = before[group.id];
      if (part !== undefined)
        point[group.id] = await this.#stageGroup(
          step.number,
          seals,
          group,
          part,
          from?.part === part && !group.isLost ? from : undefined,
        );
    }
    return point;
  }

  async #stageGroup(
    step: number,
    seals: readonly Seal[],
    group: Group,
    part: GroupId,
    before?: GroupPoint,
  ): Promise<GroupPoint> {
    const { repository, report } = this.#options;
    const planned = planStep(step, seals, part, before);
    try {
      if (planned !== null) return await this.#send(group, planned, planned.point.base === step);
    } catch (error) {
      if (before === undefined || planned?.point.base === step || !(await this.#isLost(group, before))) throw error;
    }
    report('copying SQL again: no server of the standby has what comes before');
    const last = await listedSeal(repository, seals.at(-1)?.name ?? '');
    const anew = last && planStep(step, await repository.lineage(last), part);
    if (!anew) throw new FolkmootError('NOT_FOUND', 'the target lacks the base backup of SQL', 'Make a full backup.');
    return this.#send(group, anew, true);
  }

  async #isLost({ id, record }: Group, { base, end }: GroupPoint): Promise<boolean> {
    const ends = record.voters.map(({ node }) =>
      askSql(this.#options.link, 'sql-feed-end', { group: id, base }, { node, isOneAttempt: true }),
    );
    return (await Promise.allSettled(ends)).every(
      (each) => each.status === 'fulfilled' && BigInt(each.value.result) < BigInt(end),
    );
  }

  async #send(
    { id: group, record, living }: Group,
    { point, pieces }: GroupStep,
    hasBase: boolean,
  ): Promise<GroupPoint> {
    const { link, report, signal } = this.#options;
    const { base, version } = point;
    const copy = randomUUID();
    // PostgreSQL may have received all the log before it has replayed any, so that needs room twice.
    const bytes = bytesOf(pieces) + bytesOf(pieces.filter(({ content }) => 'lsn' in content));
    const progress = hasBase ? new Progress(report, 'loading SQL', bytesOf(pieces)) : null;
    let nodes = living;
    let index = 0;
    const askAll = async (end: bigint, ask: (where: AskOptions) => Promise<{ result: string }>): Promise<void> => {
      signal.throwIfAborted();
      nodes = await quorumOf(record, nodes, hasBase ? GRACE_MS.base : GRACE_MS.log, async (node) => {
        if (BigInt((await ask({ node, isOneAttempt: true })).result) < end)
          throw unavailable(`the PostgreSQL server of node ${node} is catching up`);
      });
    };
    const put = (end: bigint, content: Content | null, data: Buffer): Promise<void> => {
      const args = { group, base, content, turn: { copy, index: index++ } };
      return askAll(end, (where) => askSql(link, 'sql-feed-put', args, { ...where, data }));
    };
    if (hasBase)
      await askAll(0n, (where) => askSql(link, 'sql-feed-begin', { group, base, copy, bytes, version }, where));
    const batches = this.#read(pieces);
    for (let next = await batches.next(); !next.done;) {
      const { content, data } = next.value;
      const end = !hasBase && 'lsn' in content ? BigInt(content.lsn) + BigInt(data.length) : 0n;
      [next] = await Promise.all([batches.next(), put(end, content, data)]);
      progress?.add(data.length);
    }
    if (!hasBase) return point;
    await put(BigInt(point.end), null, Buffer.alloc(0));
    // A copy takes long enough for voters to be replaced.
    const { groups } = (await askSql(link, 'sql-feed-plan', { step: base, count: 1 })).result;
    if (!groups.some((now) => now.id === group && isQuorum(now.record, (node) => nodes.includes(node))))
      throw unavailable('the PostgreSQL servers of the standby have changed during the copy');
    return point;
  }

  /** A backlog has a small piece of log for each second, so those that adjoin are read together and sent as one. */
  async *#read(pieces: readonly Piece[]): AsyncGenerator<{ content: Content; data: Buffer }> {
    for (let at = 0; at < pieces.length;) {
      const first = pieces[at] as Piece;
      const batch = [first];
      for (const next of pieces.slice(at + 1, at + READS_MAX)) {
        const bytes = bytesOf(batch);
        if (!('lsn' in first.content && 'lsn' in next.content) || bytes + next.object.bytes > PIECE_BYTES) break;
        if (BigInt(first.content.lsn) + BigInt(bytes) !== BigInt(next.content.lsn)) break;
        batch.push(next);
      }
      at += batch.length;
      const data = await Promise.all(batch.map(({ object }) => this.#options.repository.get(object)));
      yield { content: first.content, data: Buffer.concat(data) };
    }
  }
}

/** The nodes on which `work` has succeeded. Rejects unless they are a quorum. */
async function quorumOf(
  record: GroupRecord,
  nodes: readonly NodeId[],
  grace_ms: number,
  work: (node: NodeId) => Promise<void>,
): Promise<NodeId[]> {
  const done: NodeId[] = [];
  const suffices = (): boolean => isQuorum(record, (node) => done.includes(node));
  let reached = (): void => undefined;
  const all = Promise.allSettled(
    nodes.map(async (node) => {
      await work(node);
      done.push(node);
      if (suffices()) reached();
    }),
  );
  await Promise.race([all, new Promise<void>((resolve) => (reached = resolve))]);
  const outcomes = await within(grace_ms, all);
  if (suffices()) return [...done];
  throw (
    outcomes?.find((each) => each.status === 'rejected')?.reason ??
    unavailable('too few PostgreSQL servers of the standby are alive')
  );
}

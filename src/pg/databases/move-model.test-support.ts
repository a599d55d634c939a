/**
 * Moves under faults: the real rules and duties, on servers that are lists of what was done. Primaries are replaced at any
 * step and see the catalog late, reports are lost, late and repeated, operators cancel, and clients write wherever a database is
 * open, as through the stalest of gateways. The new group's servers take whatever log they get until their promotion.
 */
import { setImmediate } from 'node:timers/promises';
import { Prng } from '../../base/prng.ts';
import { type CatalogRecords, CatalogRefusal } from '../../cluster/catalog/catalog.ts';
import { type GroupId, type GroupRecord, groupKey, readGroup } from '../group/group-record.ts';
import { lastMove, type Move, openMove, readDatabase } from './directory.ts';
import { changeDirectory } from './directory-rules.ts';
import { GuestFeed } from './guest-feed.ts';
import { doDuty, type MoveSite } from './move-duties.ts';
import { guestsOf, type MoveReport } from './move-rules.ts';

export const VOTERS = [1, 2, 3].map((node) => ({ node, name: `n${node}` }));
export const MOVE = { database: 'shop', oid: '16384', from: 1, voters: VOTERS, bytes: 0, firstHas: ['shop', 'blog'] };

export class TestCatalog {
  /** After each change. */
  readonly history: Map<string, unknown>[] = [new Map()];
  #lastId = 0;

  /** With a first group that serves. */
  constructor() {
    this.change({ type: 'form', voters: VOTERS });
    this.open(1);
  }

  get now(): Map<string, unknown> {
    return this.history.at(-1) as Map<string, unknown>;
  }

  change(request: Parameters<typeof changeDirectory>[0]): GroupId | null {
    return this.edit((records) => changeDirectory(request, records));
  }

  edit<T>(work: (records: CatalogRecords) => T): T {
    const next = new Map(this.now);
    const result = work({
      now_ms: 0,
      nextVersion: this.history.length,
      get: (key) => next.get(key),
      put: (key, record) => next.set(key, record),
      delete: (key) => next.delete(key),
      entries: () => [...next],
      nextId: () => ++this.#lastId,
      fence: () => undefined,
    });
    const isSame = next.size === this.now.size && [...next].every(([key, record]) => this.now.get(key) === record);
    if (!isSame) this.history.push(next);
    return result;
  }

  promote(group: GroupId): void {
    const { epoch, primary: node } = readGroup(this.now, group) as GroupRecord;
    const data = { timeline: epoch, fork: '0', parent: epoch - 1, systemIdentifier: 'one' };
    this.change({ type: 'promoted', group, epoch, node, ...data });
  }

  /** Its chosen primary begins to serve. */
  open(group: GroupId): void {
    const { epoch, primary: node } = readGroup(this.now, group) as GroupRecord;
    this.promote(group);
    this.change({ type: 'open', group, epoch, node });
  }
}

export interface Mistake {
  site?(site: MoveSite, feed: GuestFeed): MoveSite;
  /** In place of what a primary tells its feed in a new phase. */
  readonly hasGuests?: boolean;
  report?(report: MoveReport, move: Move): MoveReport;
  /** In place of an operator's request. */
  cancel?(records: CatalogRecords, move: Move): void;
}

/** A number is a commit. */
type Entry = number | 'open' | 'close' | 'drop' | 'close others' | 'drop others' | 'mark' | 'other commit';

interface Keeper {
  readonly epoch: number;
  /** How much of the catalog's history it has applied. */
  seen: number;
  stage: string;
  readonly feed: GuestFeed;
  /** Each lets its duty take a step; none between duties. */
  readonly steps: (() => void)[];
}

const STORMY_STEPS = 600;
const STEPS_MAX = 5_000;

/** Resolves with how the move ended; rejects with what was violated. */
export async function runMove(seed: number, mistake: Mistake = {}): Promise<Move> {
  const prng = new Prng(seed);
  const catalog = new TestCatalog();
  const to = catalog.change({ type: 'begin-move', ...MOVE }) as GroupId;
  const source: Entry[] = ['open'];
  const logs = new Map<GroupId, Entry[]>([[1, source]]);
  const copied = VOTERS.map(() => 0);
  const keepers = new Map<GroupId, Keeper>();
  const reports: MoveReport[] = [];
  const sent: MoveReport[] = [];
  const acknowledged: number[] = [];
  const isBusy = prng.chance(0.8);
  const [cancels, stalls] = [prng.pick([0, 0, 0.01]), prng.pick([0, 0.3])];
  /** How much of each log outlasts a failover. */
  const durable = new Map<GroupId, number>([[1, source.length]]);
  let guestLimit: bigint | null = 0n;
  let isStormy = true;

  const stateIn = (log: readonly Entry[]) => log.findLast((entry) => /^(open|close|drop)$/.test(String(entry)));
  const writable = (): GroupId[] => [...logs].filter(([, log]) => stateIn(log) === 'open').map(([id]) => id);

  /** Returns where it ends. */
  function commit(group: GroupId, entry: Entry): bigint {
    const length = logs.get(group)?.push(entry) ?? 0;
    durable.set(group, length);
    return BigInt(length);
  }

  function siteOf(group: GroupId, keeper: Keeper): MoveSite {
    const turn = () => new Promise<void>((resolve) => keeper.steps.push(resolve));
    const write = async (entry: Entry, isDurable = true): Promise<void> => {
      await turn();
      if (stateIn(logs.get(group) ?? []) === 'drop') return;
      if (isDurable) commit(group, entry);
      else logs.get(group)?.push(entry);
    };
    const mark = async (): Promise<bigint> => {
      await turn();
      const end = commit(group, 'mark');
      await turn();
      return end;
    };
    const site: MoveSite = {
      obstacle: async () => '',
      isTimeToHold: () => turn().then(() => copied.every((length) => length > 0)),
      holdClients: turn,
      close: (which) => write(which === 'moving' ? 'close' : 'close others', false),
      fence: async () => undefined,
      reopen: () => write('open'),
      open: () => write('open', false),
      confirm: async () => void (await mark()),
      endLog: () => keeper.feed.end(mark),
      copiesReach: async (end) => {
        for (; copied.some((length) => length < end); await turn())
          if (catalog.now.has(groupKey(to)) || (isStormy && prng.chance(stalls))) return false;
        return true;
      },
      updateRoles: turn,
      listOthers: async () => [],
      drop: (which) => write(which === 'moving' ? 'drop' : 'drop others'),
      phaseFor_ms: () => (isStormy && prng.chance(0.03) ? Number.POSITIVE_INFINITY : 0),
    };
    return mistake.site?.(site, keeper.feed) ?? site;
  }

  function keep(group: GroupId): void {
    const record = readGroup(catalog.now, group);
    if (record?.phase === 'recruiting') elect(group, record);
    if (record?.phase === 'promoting') promote(group, record);
    if (record?.phase === 'opening' && prng.chance(0.1)) {
      commit(group, 'mark');
      catalog.open(group);
    }
    if (record?.phase !== 'serving' && (record?.phase !== 'opening' || group !== to)) return;
    const { epoch } = record;
    const keeper = keeperOf(group, epoch);
    const { steps } = keeper;
    const [next] = steps.length > 1 ? steps.splice(prng.below(steps.length), 1) : steps.splice(0);
    if (prng.chance(0.3)) keeper.seen = Math.min(keeper.seen + 1 + prng.below(4), catalog.history.length);
    const records = catalog.history[keeper.seen - 1] as Map<string, unknown>;
    const move = openMove(records);
    if (next !== undefined) next();
    else if (move !== null) {
      const stage = `${move.phase} ${move.attempt}`;
      if (stage !== keeper.stage) keeper.feed.reset(mistake.hasGuests ?? guestsOf(records)?.from === group);
      keeper.stage = stage;
      void doDuty(move, group, siteOf(group, keeper)).then((outcome) => {
        const { phase, attempt } = move;
        if (outcome === null) return;
        const report: MoveReport = { type: 'move-report', to, phase, attempt, group, epoch, outcome };
        sent.push(report);
        if (!isStormy || prng.chance(0.6)) reports.push(report);
      });
    }
  }

  function keeperOf(group: GroupId, epoch: number): Keeper {
    const known = keepers.get(group);
    if (known?.epoch === epoch) return known;
    known?.feed.stop();
    const feed = new GuestFeed((lsn) => {
      if (group !== to) guestLimit = lsn;
    });
    const keeper = { epoch, seen: catalog.history.length, stage: '', feed, steps: [] };
    keepers.set(group, keeper);
    return keeper;
  }

  /** The group's own model covers elections among logs that differ. */
  function elect(group: GroupId, { epoch, target }: GroupRecord): void {
    const node = prng.pick(VOTERS).node;
    if (prng.chance(0.2)) catalog.change({ type: 'suspect', group, epoch, node: target, successor: 0 });
    const length = logs.get(group)?.length ?? copied[node - 1] ?? 0;
    catalog.change({ type: 'pledge', group, epoch, node, dataEpoch: 1, lsn: String(length) });
  }

  function promote(group: GroupId, { primary, lastRecord }: GroupRecord): void {
    if (logs.has(group)) logs.get(group)?.splice(durable.get(group) ?? 0);
    else if (prng.chance(0.8)) return;
    else {
      const length = copied[primary - 1] ?? 0;
      // It would confirm commits by a position in another history.
      if (lastRecord !== '' && copied.some((each) => each > Number(lastRecord) + 1))
        throw new Error('a standby is beyond the fork');
      logs.set(group, source.slice(0, length));
      durable.set(group, length);
    }
    catalog.promote(group);
  }

  function deliver(): void {
    const report = isStormy && prng.chance(0.5) ? prng.pick(sent) : reports.splice(prng.below(reports.length), 1)[0];
    const move = openMove(catalog.now);
    if (report !== undefined && move !== null) catalog.change(mistake.report?.(report, move) ?? report);
  }

  function disturb(): void {
    const group = prng.pick([1, to]);
    const { epoch = 0, primary: node = 0 } = readGroup(catalog.now, group) ?? {};
    if (node !== 0 && prng.chance(0.01)) catalog.change({ type: 'suspect', group, epoch, node, successor: 0 });
    const move = openMove(catalog.now);
    if (move === null || !prng.chance(cancels)) return;
    try {
      if (mistake.cancel === undefined) catalog.change({ type: 'cancel-move' });
      else catalog.edit((records) => mistake.cancel?.(records, move));
    } catch (error) {
      if (!(error instanceof CatalogRefusal)) throw error;
    }
  }

  function check(): void {
    const [group, other] = writable();
    const log = logs.get(group ?? 0);
    if (other !== undefined) throw new Error('two writable copies');
    if (log !== undefined && !acknowledged.every((commit) => log.includes(commit))) throw new Error('a commit is lost');
    if (group === to && !log?.includes('close others')) throw new Error('two writable copies of another database');
  }

  for (let step = 0; openMove(catalog.now) !== null; step += 1) {
    if (step === STEPS_MAX) throw new Error(`it stays in the phase ${lastMove(catalog.now)?.phase}`);
    isStormy = step < STORMY_STEPS;
    if (isStormy) disturb();
    const action = prng.below(6);
    if (action < 2) keep(action === 0 ? 1 : to);
    else if (action === 2 && sent.length > 0) deliver();
    else if (action === 3) {
      const at = prng.below(VOTERS.length);
      copied[at] = Math.max(copied[at] ?? 0, Math.min(durable.get(1) ?? 0, Number(guestLimit ?? source.length)));
    } else if (action === 4 && isBusy) {
      for (const group of writable()) commit(group, step);
      if (writable().length > 0) acknowledged.push(step);
    } else if (action === 5 && isBusy) commit(1, 'other commit');
    // Until the duty waits for its next turn.
    if (action < 2) await setImmediate();
    check();
  }
  const move = lastMove(catalog.now) as Move;
  const owner = readDatabase(catalog.now, MOVE.database)?.group;
  if (String(writable()) !== String(owner)) throw new Error('the database is not open where clients are sent');
  if (move.phase === 'done' && (stateIn(source) !== 'drop' || !logs.get(to)?.includes('drop others')))
    throw new Error('a copy is left');
  return move;
}

/** The node's side of the console; the browser's is in `console/` at the top of the repository. */
import type {
  Causes,
  ConsoleSource,
  DataSizes,
  DoorName,
  History,
  Lab,
  LabRequest,
  Query,
  QueryResult,
  Statements,
  TabletReport,
  TransactionId,
} from '../admin/console-api.ts';
import { tabletsLedBy } from '../admin/machine-status.ts';
import { describeError, type ErrorCode, FolkmootError } from '../base/errors.ts';
import { count, flag, listOf, optional, orNull, recordOf, type Shape, text } from '../base/shape.ts';
import type { NodeId } from '../cluster/view.ts';
import { gatherCauses, serveCauses } from './causes.ts';
import type { ConsoleNode, LabLink } from './console-node.ts';
import { gatherDataSizes, serveDataSizes } from './data-sizes.ts';
import { endTransaction, serveEndTransaction } from './end-transaction.ts';
import { serveForwardedClients } from './forwarded-clients.ts';
import { FullBackups } from './full-backups.ts';
import { Recorder } from './history/recorder.ts';
import { LiveView } from './live-view.ts';
import { DoorQueries } from './query/door-queries.ts';
import { SharedAnswer } from './shared-answer.ts';
import { gatherStatements, serveStatements } from './statements.ts';

const DRAIN = {
  name: 'console.drain',
  argument: flag,
  result: recordOf({
    leads: count,
    warnings: optional(listOf(text)),
    failure: orNull(recordOf({ code: text as Shape<ErrorCode>, text, cure: text })),
  }),
};
const DRAIN_TIMEOUT_MS = 60_000;
const NEW_LEADERS_MS = 3_000;
const POLL_MS = 100;
const CAUSES_AGE_MS = 1_500;
const STATEMENTS_AGE_MS = 4_000;
const SIZES_AGE_MS = 4_000;
const HISTORIES_MAX = 8;

export class ConsoleService implements ConsoleSource {
  readonly recorder: Recorder;
  readonly fullBackups: FullBackups;
  readonly #node: ConsoleNode;
  readonly #live: LiveView;
  readonly #queries: DoorQueries;
  readonly #causes: SharedAnswer<Causes>;
  readonly #statements: SharedAnswer<Statements>;
  readonly #sizes: SharedAnswer<DataSizes>;
  /** Any user may ask, and all nodes read their files for it: one at a time. */
  #lastHistory: Promise<unknown> = Promise.resolve();
  /** Those that are being made or wait for it, by their span and node. */
  readonly #histories = new Map<string, Promise<History>>();
  #lab: LabLink | null = null;

  constructor(node: ConsoleNode) {
    this.#node = node;
    this.recorder = new Recorder(node);
    this.fullBackups = new FullBackups(node.cluster);
    this.#live = new LiveView(node, this.fullBackups, () => this.recorder.liveReading());
    this.#queries = new DoorQueries(node);
    this.#causes = new SharedAnswer(node.cluster.clock, () => gatherCauses(node));
    this.#statements = new SharedAnswer(node.cluster.clock, () => gatherStatements(node));
    this.#sizes = new SharedAnswer(node.cluster.clock, async () => gatherDataSizes(node, await this.tablets()));
    serveCauses(node);
    serveForwardedClients(node);
    serveEndTransaction(node);
    serveDataSizes(node);
    serveStatements(node);
    node.cluster.rpc.serve(DRAIN, (isDrained) => {
      const warnings: string[] = [];
      return node
        .setDrained(isDrained, (warning) => warnings.push(warning))
        .then(
          async () => ({ leads: await this.countLed(isDrained), warnings, failure: null }),
          (error: unknown) => ({ leads: 0, warnings, failure: describeError(error) }),
        );
    });
  }

  offerLab(link: LabLink): void {
    this.#lab = link;
    this.#live.hasLab = true;
  }

  live(tabletsVersion: string, hidesSettings: boolean): Promise<string> {
    return this.#live.json(tabletsVersion, hidesSettings);
  }

  tablets(): Promise<TabletReport> {
    return this.#live.tablets();
  }

  async history(span_ms: number, node?: NodeId): Promise<History> {
    const key = `${span_ms} ${node}`;
    const shared = this.#histories.get(key);
    if (shared !== undefined) return shared;
    if (this.#histories.size >= HISTORIES_MAX) {
      throw new FolkmootError('OVERLOADED', `${HISTORIES_MAX} histories are being read`, 'Try again in a moment.');
    }
    const history = this.#lastHistory
      .then(() => this.recorder.gather(span_ms, node))
      .finally(() => this.#histories.delete(key));
    this.#histories.set(key, history);
    this.#lastHistory = history.catch(() => undefined);
    return history;
  }

  causes(): Promise<Causes> {
    return this.#causes.get(CAUSES_AGE_MS);
  }

  endTransaction(transaction: TransactionId, user: string): Promise<boolean> {
    return endTransaction(this.#node, transaction, user);
  }

  sizes(): Promise<DataSizes> {
    return this.#sizes.get(SIZES_AGE_MS);
  }

  statements(): Promise<Statements> {
    return this.#statements.get(STATEMENTS_AGE_MS);
  }

  query(door: DoorName, query: Query, user: string, from: string): Promise<QueryResult> {
    return this.#queries.run(door, query, user, from);
  }

  async setDrained(node: NodeId, isDrained: boolean, onWarning?: (warning: string) => void): Promise<number> {
    const answer = await this.#node.cluster.rpc.call(node, DRAIN, isDrained, DRAIN_TIMEOUT_MS);
    if (answer === null) {
      const cure = 'It may be dead; see folkmoot status.';
      throw new FolkmootError('NODE_UNREACHABLE', `node ${node} has not answered`, cure);
    }
    if (answer.failure !== null) throw new FolkmootError(answer.failure.code, answer.failure.text, answer.failure.cure);
    for (const warning of answer.warnings ?? []) onWarning?.(warning);
    return answer.leads;
  }

  /** A node that has stepped down is listed as leader until it hears of its successor, which is waited for after a drain. */
  async countLed(isDrained: boolean): Promise<number> {
    const { clock } = this.#node.cluster;
    const end_ms = clock.monotonic_ms() + (isDrained ? NEW_LEADERS_MS : 0);
    for (;;) {
      const status = this.#node.status();
      const leads = tabletsLedBy(status, status.self).length;
      if (leads === 0 || clock.monotonic_ms() >= end_ms) return leads;
      await new Promise<void>((resolve) => clock.after(POLL_MS, resolve));
    }
  }

  async lab(request: LabRequest): Promise<Lab> {
    if (this.#lab !== null) return await this.#lab(request);
    throw new FolkmootError(
      'NOT_FOUND',
      'failures can be tried only on a local cluster',
      'Start one with folkmoot up.',
    );
  }
}

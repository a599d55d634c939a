/**
 * A run: a cluster of real processes, clients on every door, a nemesis, and a verdict. `folkmoot verify` and
 * `npm run torture` are thin over this. docs/internals/torture.md says what a run covers.
 */

import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { FolkmootError } from '../../base/errors.ts';
import { Prng } from '../../base/prng.ts';
import type { NodePorts } from '../../cluster/view.ts';
import type { NodeAddress } from '../../node/launch/addresses.ts';
import { tryBinaries } from '../../pg/server/binaries.ts';
import { findSystemUser } from '../../pg/server/system-user.ts';
import { type Cluster, createCluster } from '../cluster.ts';
import type { Verdict as CheckVerdict } from '../linearizability/checker.ts';
import type { History } from '../linearizability/history.ts';
import { diallerOf } from '../secure-sockets.ts';
import { ClientCuts } from './client-cuts.ts';
import { hasContainers } from './containers.ts';
import { type CqlLine, CqlSession, connectCql } from './cql-session.ts';
import { Disks } from './disks.ts';
import { foundersOf, grow } from './growth.ts';
import { type Judgement, judge } from './judge.ts';
import { compareReplicas, cutPower, mend, missingCommands, type ReaderSession, readAll } from './last-reads.ts';
import { DOORS, type Door, Load, type LoadClient, type Tally } from './load.ts';
import { Meter } from './meter.ts';
import { Mover, prepareMoves } from './mover.ts';
import { Nemesis } from './nemesis.ts';
import { FAULT_KINDS, FAULTS, type FaultKind, type FaultSpec, planDisruptions } from './plan.ts';
import { connectPostgres, type PostgresLine, PostgresSession } from './postgres-session.ts';
import { Recovery } from './recovery.ts';
import type { ReportRow, TortureReport } from './report.ts';
import { type Sabotage, sabotaged, sabotagedCql, sabotagedPostgres } from './sabotage.ts';
import { compareIndex } from './schema-check.ts';
import { keepServerLogs } from './server-logs.ts';
import { connectTo, type RespLine, Session } from './session.ts';
import { MOVING_DATABASE } from './sql-groups.ts';
import { type Wire, wireOfNodes } from './wire.ts';
import type { AnySession, Workload } from './workload.ts';
import { WORKLOADS, workloadNamed } from './workloads/all.ts';
import { makeTables } from './workloads/cql-tables.ts';
import { makePostgresTables } from './workloads/postgres-tables.ts';

export interface TortureOptions {
  readonly seed: number;
  readonly seconds: number;
  readonly nodes: number;
  /** Of each node; 1 when left out. */
  readonly processes?: number;
  /** Kinds of disruptions; all when left out. */
  readonly faults?: readonly FaultKind[];
  /** Clients of each workload on each door; 3 when left out. */
  readonly clients?: number;
  /** The SQL workloads' database moves to new groups meanwhile. Each has a reader, where there is a fourth node. */
  readonly groups?: boolean;
  /** The nodes speak TLS with each other, and so do the workloads' clients. */
  readonly tls?: boolean;
  /** Makes the clients lie about one thing, to see that the run finds out. */
  readonly sabotage?: Sabotage;
  /** Mounts a small disk for each node, so that disks are really filled; root only. */
  readonly disks?: boolean;
  /** The programs of another minor version of PostgreSQL, for rolling upgrades. */
  readonly otherPostgres?: string | undefined;
  /** A network that the system cuts, and its addresses; nodes cut it themselves when left out. */
  readonly network?: { readonly addresses: readonly NodeAddress[]; readonly wire: Wire };
  /** Where the nodes' logs are kept. */
  readonly logFolder?: string;
  /** Told of the cluster when it runs, so that whoever is interrupted can close it. */
  readonly onCluster?: (cluster: Cluster) => void;
  /** Gives another cluster for the last reads, such as one restored from a backup. The caller closes it. */
  readonly successor?: (cluster: Cluster) => Promise<Cluster>;
  /** Gets the history before it is checked, so that it can outlive a check that does not end. */
  readonly onHistory?: (history: History) => Promise<void>;
  /** Has the cluster to itself, after everything has been read back from it. */
  readonly afterReads?: (cluster: Cluster, hasPostgres: boolean) => Promise<void>;
  /** What happens, as it happens. */
  readonly onProgress?: (progress: Progress) => void;
}

export interface Progress {
  readonly elapsed_ms: number;
  readonly total: Tally;
  /** undefined: only the time has passed. */
  readonly event: string | undefined;
}

export interface TortureResult {
  readonly report: TortureReport;
  readonly history: History;
  readonly judgement: Judgement;
}

const TABLETS = 12;
const HOT_KEYS = 2;
const CLIENT_TIMEOUT_MS = 3_000;
/** Below the clients' patience, so that a cluster that cannot serve says so itself. */
const SERVER_TIMEOUT_MS = 2_000;
const READER_TIMEOUT_MS = 30_000;
/** As long as mending may take: all nodes start at once after a power cut, on a machine that may have other work. */
const START_TIMEOUT_MS = 90_000;
/** Operations a second that are recorded at most, and in a whole run: a history is kept in memory until it is checked. */
const RATE_MAX = 1_200;
const OPERATIONS_MAX = 600_000;
const PROGRESS_MS = 5_000;
/** Examples of each problem in the report. */
const SHOWN = 4;

/** Rejects only when the run cannot be made at all; what the cluster does wrong is in the report. */
export async function torture(options: TortureOptions): Promise<TortureResult> {
  const { nodes, processes = 1, logFolder, network } = options;
  const postgres = await tryBinaries({ user: await findSystemUser(undefined) });
  const noPostgres = 'problem' in postgres ? postgres.problem : undefined;
  if (options.groups === true && noPostgres !== undefined)
    throw new FolkmootError('BAD_REQUEST', `groups need PostgreSQL: ${noPostgres}`, 'Install it.');
  const dataFolder = options.disks === true ? await mkdtemp(join(tmpdir(), 'folkmoot-torture-')) : undefined;
  const disks =
    dataFolder === undefined
      ? undefined
      : await Disks.mount(dataFolder, nodes, Math.max(processes, options.groups ? 2 : 1));
  try {
    const cluster = await createCluster({
      nodes: foundersOf(options.seed, nodes),
      tablets: TABLETS,
      tls: options.tls === true,
      startTimeout_ms: START_TIMEOUT_MS,
      options: {
        'request-timeout-ms': SERVER_TIMEOUT_MS,
        postgres: noPostgres === undefined ? 'on' : 'off',
        ...(processes > 1 && { processes }),
        // To a node in a network namespace, the clients are another machine.
        ...(network !== undefined && { auth: 'off' }),
        // What sets up and disrupts the cluster stays plain.
        ...(options.tls === true && { 'client-tls': 'optional' }),
        ...swarm(options.seed),
      },
      ...(logFolder === undefined ? {} : { logFolder }),
      ...(network === undefined ? {} : { addresses: network.addresses }),
      ...(dataFolder === undefined ? {} : { dataFolder }),
    });
    options.onCluster?.(cluster);
    try {
      return await new Run(cluster, options, disks, noPostgres).run();
    } finally {
      if (logFolder !== undefined) await keepServerLogs(cluster, logFolder);
      await cluster.close();
    }
  } finally {
    await disks?.unmount();
    if (dataFolder !== undefined) await rm(dataFolder, { recursive: true, force: true });
  }
}

/** Options of the nodes that change from seed to seed: small segments and frequent flushes meet other moments than large ones. */
function swarm(seed: number): Readonly<Record<string, number>> {
  const prng = new Prng(seed ^ 0x2545f491);
  return {
    'flush-interval-ms': prng.pick([100, 1_000, 10_000]),
    'wal-segment-bytes': prng.pick([1, 4, 16]) * 1_024 * 1_024,
  };
}

class Run {
  #cluster: Cluster;
  readonly #options: TortureOptions;
  readonly #begin_ms = performance.now();
  readonly #meter = new Meter();
  readonly #problems: string[] = [];
  readonly #disks: Disks | undefined;
  readonly #wire: Wire;
  readonly #clientCuts = new ClientCuts();
  readonly #through: ((line: RespLine) => RespLine) | undefined;
  readonly #throughCql: ((line: CqlLine) => CqlLine) | undefined;
  readonly #throughPostgres: ((line: PostgresLine) => PostgresLine) | undefined;
  /** Why there is no PostgreSQL door. */
  readonly #noPostgres: string | undefined;

  constructor(cluster: Cluster, options: TortureOptions, disks: Disks | undefined, noPostgres: string | undefined) {
    this.#cluster = cluster;
    this.#options = options;
    this.#disks = disks;
    this.#through = options.sabotage === undefined ? undefined : sabotaged(options.sabotage);
    this.#throughCql = options.sabotage === undefined ? undefined : sabotagedCql(options.sabotage);
    this.#throughPostgres = options.sabotage === undefined ? undefined : sabotagedPostgres(options.sabotage);
    this.#noPostgres = noPostgres;
    this.#wire = options.network?.wire ?? wireOfNodes(cluster);
  }

  async run(): Promise<TortureResult> {
    await this.#attempt('growing from one node', () => grow(this.#cluster, this.#options.nodes));
    const { workloads, leftOut } = await this.#workloads();
    const { faults: asked = FAULT_KINDS, processes = 1 } = this.#options;
    const applies = (spec: FaultSpec): boolean => spec.needs !== 'processes' || processes > 1;
    const faults = asked.filter((kind) => {
      if (!applies(FAULTS[kind])) return false;
      const why = this.#whyNot(FAULTS[kind]);
      if (why !== undefined) leftOut.push(`${kind} (${FAULTS[kind].what}): ${why}`);
      return why === undefined;
    });
    if (this.#options.network === undefined) {
      leftOut.push('packets dropped by the system: it takes root, network namespaces and npm run torture');
    }
    await this.#makeTables();
    const before = await this.#terms();
    const load = this.#makeLoad(workloads);
    const recovery = new Recovery(load.written_ms, () => this.#now());
    const nemesis = this.#makeNemesis(load, recovery, faults);
    const mover = this.#makeMover(load);
    const ticker = setInterval(() => this.#say(load, undefined), PROGRESS_MS);
    try {
      load.start();
      nemesis.start();
      mover?.start();
      await sleep(this.#options.seconds * 1_000);
      await mover?.stop();
      await this.#attempt('the disruptions', () => nemesis.stop());
      await load.stop();
      const seconds = this.#now() / 1_000;
      const after = await this.#finish(load, mover);
      await this.#options.onHistory?.(load.recorder.history());
      this.#say(load, 'checking');
      return this.#judge({
        load,
        nemesis,
        mover,
        recovery,
        disturbed: faults.length > 0,
        leftOut,
        seconds,
        elections: after.terms - before,
        replicaReads: after.compared,
      });
    } finally {
      clearInterval(ticker);
    }
  }

  /** Mends everything and reads everything; resolves with the sum of terms and how many reads of replicas were compared. */
  async #finish(load: Load, mover: Mover | undefined): Promise<{ terms: number; compared: number }> {
    this.#say(load, 'all faults are ended; then kill -9 of all nodes, and every key is read back');
    const whole = await this.#attempt('ending the faults', () => mend(this.#cluster, this.#wire));
    if (!whole) return { terms: 0, compared: 0 };
    await this.#attempt('moves of the database', async () => mover?.settle());
    const terms = await this.#terms();
    if (this.#options.successor !== undefined) {
      const before = this.#cluster;
      this.#cluster = await this.#options.successor(before);
      this.#problems.push(...before.nodes.flatMap(({ crashes }) => crashes));
    }
    if (!(await this.#attempt('the last start', () => cutPower(this.#cluster)))) return { terms, compared: 0 };
    const readers = Object.values(DOORS)
      .flat()
      .map((door): ReaderSession => ({ door, session: this.#session(door, READER_TIMEOUT_MS) }));
    const found = await readAll(load, readers);
    for (const { session } of readers) session.close();
    await this.#attempt('comparing an index with its table', () => this.#compareIndex());
    const unread = load.recorder.history().models.size - found.size;
    if (unread > 0) this.#problems.push(`${unread} keys could not be read at the end`);
    const { compared, differences } = await compareReplicas(this.#cluster, found);
    for (const difference of differences.slice(0, SHOWN)) this.#problems.push(`replicas differ: ${difference}`);
    await this.#options.afterReads?.(this.#cluster, this.#noPostgres === undefined);
    return { terms, compared };
  }

  async #compareIndex(): Promise<void> {
    const session = this.#session('cql', READER_TIMEOUT_MS) as CqlSession;
    const { differences } = await compareIndex(session);
    session.close();
    for (const difference of differences.slice(0, SHOWN)) this.#problems.push(`index: ${difference}`);
  }

  #judge(run: {
    readonly load: Load;
    readonly nemesis: Nemesis;
    readonly mover: Mover | undefined;
    readonly recovery: Recovery;
    /** Whether it was to be disturbed at all. */
    readonly disturbed: boolean;
    readonly leftOut: readonly string[];
    readonly seconds: number;
    readonly elections: number;
    readonly replicaReads: number;
  }): TortureResult {
    const { load, nemesis } = run;
    const history = load.recorder.history();
    const judgement = judge(history, workloadNamed);
    const { lost, duplicated, undead, torn, findings, anomalies, keys } = judgement;
    const crashes = this.#cluster.nodes.flatMap(({ crashes }) => crashes);
    const problems = [...crashes, ...this.#problems];
    problems.push(...load.wrongReplies.map((text) => `wrong reply: ${text}`));
    if (lost.length > 0) problems.push(`lost: ${lost.slice(0, SHOWN).join('; ')}`);
    if (duplicated.length > 0) problems.push(`there twice: ${duplicated.slice(0, SHOWN).join('; ')}`);
    if (undead.length > 0) problems.push(`refused and there all the same: ${undead.slice(0, SHOWN).join('; ')}`);
    if (torn.length > 0) problems.push(`done in part: ${torn.slice(0, SHOWN).join('; ')}`);
    for (const anomaly of anomalies.slice(0, SHOWN)) problems.push(`anomaly of transactions: ${anomaly}`);
    const named = (wanted: CheckVerdict): string => {
      const keys = findings.filter(({ verdict }) => verdict === wanted).map(({ key }) => key);
      const more = keys.length - SHOWN;
      return keys.slice(0, SHOWN).join(', ') + (more > 0 ? ` and ${more} more` : '');
    };
    if (named('violation') !== '') problems.push(`not linearizable: ${named('violation')}`);
    const violated = problems.length > 0;
    if (named('unknown') !== '')
      problems.push(`no explanation found within the budget of the search: ${named('unknown')}`);
    if (run.disturbed && nemesis.counts.size === 0) problems.push('nothing was disturbed: take more time');
    if (run.mover?.completed === 0) problems.push('the database was not moved: take more time');
    if (load.total.acknowledged === 0) problems.push('no write was acknowledged: nothing is proved');
    const report: TortureReport = {
      verdict: violated ? 'violation' : problems.length > 0 ? 'unknown' : 'valid',
      seed: this.#options.seed,
      nodes: this.#options.nodes,
      seconds: run.seconds,
      total: load.total,
      rows: rowsOf(load),
      leftOut: run.leftOut,
      lost: lost.length,
      duplicated: duplicated.length,
      undead: undead.length,
      torn: torn.length,
      keys,
      replicaReads: run.replicaReads,
      gaps: this.#meter.gaps(),
      recoveries: run.recovery.slowest,
      elections: run.elections,
      faults: nemesis.counts,
      problems,
      reasons: load.reasons,
    };
    return { report, history, judgement };
  }

  #whyNot(spec: FaultSpec): string | undefined {
    if (spec.nodes_min > this.#options.nodes) return `it takes ${spec.nodes_min} nodes`;
    if (spec.needs === 'containers' && !hasContainers()) return 'it takes Linux, and the right to make namespaces';
    return undefined;
  }

  async #workloads(): Promise<{ workloads: Workload[]; leftOut: string[] }> {
    const [node] = this.#cluster.nodes;
    const names = [...new Set(WORKLOADS.flatMap(({ commands }) => commands))];
    const missing = node === undefined ? new Set<string>() : await missingCommands(node, names);
    const lacks = (workload: Workload): string[] => workload.commands.filter((name) => missing.has(name));
    const why = (workload: Workload): string | undefined => {
      if (workload.protocol === 'postgres') return this.#noPostgres;
      return lacks(workload).length === 0 ? undefined : `the server does not know ${lacks(workload).join(', ')}`;
    };
    const leftOut = WORKLOADS.filter((workload) => why(workload) !== undefined).map(
      (workload) => `${workload.name} (${workload.what}): ${why(workload)}`,
    );
    return { workloads: WORKLOADS.filter((workload) => why(workload) === undefined), leftOut };
  }

  #makeLoad(workloads: readonly Workload[]): Load {
    const { clients: each = 3, seed, seconds } = this.#options;
    // Not the plan's generator: a change of the load leaves the plan as it is.
    const prng = new Prng(seed ^ 0x5bd1e995);
    const clients: LoadClient[] = [];
    for (const workload of workloads) {
      for (const door of DOORS[workload.protocol]) {
        for (let n = 0; n < Math.min(each, workload.clients_max ?? each); n++) {
          clients.push({
            workload,
            door,
            prng: prng.fork(),
            session: this.#session(door, CLIENT_TIMEOUT_MS, prng.fork()),
          });
        }
      }
    }
    const rate = Math.min(RATE_MAX, OPERATIONS_MAX / seconds);
    const pace_ms = (1_000 * clients.length) / rate;
    return new Load({ clients, meter: this.#meter, hotKeys: HOT_KEYS, pace_ms, now: () => this.#now() });
  }

  #makeNemesis(load: Load, recovery: Recovery, kinds: readonly FaultKind[]): Nemesis {
    const { seed, nodes, seconds } = this.#options;
    return new Nemesis({
      cluster: this.#cluster,
      wire: this.#wire,
      clientCuts: this.#clientCuts,
      disks: this.#disks,
      otherPostgres: this.#options.otherPostgres,
      recovery,
      plan: planDisruptions({ seed, nodes, duration_ms: seconds * 1_000, kinds }),
      keys: () => load.hotKeys(),
      say: (text) => this.#say(load, text),
      majority: (isUp) => this.#meter.majority(isUp, this.#now()),
      now: () => this.#now(),
    });
  }

  #makeMover(load: Load): Mover | undefined {
    const { groups, seed, seconds } = this.#options;
    if (groups !== true) return undefined;
    return new Mover({
      cluster: this.#cluster,
      prng: new Prng(seed ^ 0x1b873593),
      duration_ms: seconds * 1_000,
      say: (text) => this.#say(load, text),
      now: () => this.#now(),
    });
  }

  #session(door: Door, timeout_ms: number, prng = new Prng(this.#options.seed)): AnySession {
    const endpoints = (): { host: string; port: number }[] =>
      this.#cluster.nodes.map(({ host, ports }) => ({ host, port: portOf(door, ports) }));
    const dial = diallerOf(this.#cluster.ca);
    if (door === 'cql') {
      return new CqlSession({
        endpoints,
        prng,
        timeout_ms,
        connect: (host, port, patience_ms) =>
          this.#clientCuts.connect(host, port, patience_ms, (...to) => connectCql(...to, dial)),
        ...(this.#throughCql === undefined ? {} : { through: this.#throughCql }),
      });
    }
    if (door === 'postgres') {
      return new PostgresSession({
        endpoints,
        prng,
        timeout_ms,
        ...(this.#options.groups === true && { database: MOVING_DATABASE }),
        connect: (host, port, patience_ms, database) =>
          this.#clientCuts.connect(host, port, patience_ms, (...to) => connectPostgres(...to, database, dial)),
        ...(this.#throughPostgres === undefined ? {} : { through: this.#throughPostgres }),
      });
    }
    return new Session({
      endpoints,
      prng,
      timeout_ms,
      connect: (host, port, patience_ms) =>
        this.#clientCuts.connect(host, port, patience_ms, (...to) => connectTo(...to, dial)),
      ...(this.#through === undefined ? {} : { through: this.#through }),
    });
  }

  async #makeTables(): Promise<void> {
    const cql = this.#session('cql', READER_TIMEOUT_MS) as CqlSession;
    const postgres = this.#session('postgres', READER_TIMEOUT_MS) as PostgresSession;
    try {
      await makeTables(cql);
      if (this.#noPostgres !== undefined) return;
      if (this.#options.groups === true) await prepareMoves(this.#cluster);
      // Nodes are ready before PostgreSQL's first primary is.
      const made = () => makePostgresTables(postgres).then(() => true);
      await this.#cluster.waitFor(made, { timeout_ms: START_TIMEOUT_MS, what: 'the tables in PostgreSQL' });
    } finally {
      cql.close();
      postgres.close();
    }
  }

  /** The sum of the terms of all tablets. */
  async #terms(): Promise<number> {
    const views = await Promise.all(this.#cluster.nodes.map((node) => this.#cluster.status(node)));
    const terms = new Map<number, number>();
    for (const { id, term = 0 } of views.flatMap(({ tablets }) => tablets)) {
      terms.set(id, Math.max(terms.get(id) ?? 0, term));
    }
    return [...terms.values()].reduce((sum, term) => sum + term, 0);
  }

  /** A cluster that does not do what it is told is a finding, not the end of the run. */
  async #attempt(what: string, work: () => Promise<void>): Promise<boolean> {
    try {
      await work();
      return true;
    } catch (error) {
      this.#problems.push(`${what}: ${error instanceof Error ? error.message : String(error)}`);
      return false;
    }
  }

  #say(load: Load, event: string | undefined): void {
    this.#options.onProgress?.({ elapsed_ms: this.#now(), total: load.total, event });
  }

  #now(): number {
    return performance.now() - this.#begin_ms;
  }
}

function portOf(door: Door, ports: NodePorts): number {
  if (door === 'cql') return ports.cql;
  if (door === 'postgres') return ports.postgres;
  return door === 'cluster' ? ports.redis : ports.redisSingle;
}

function rowsOf(load: Load): ReportRow[] {
  return [...load.tallies].map(([name, tally]) => {
    const [workload = '', door = ''] = name.split(' ');
    return { workload, what: workloadNamed(`${workload}:`).what, door: door as Door, tally };
  });
}

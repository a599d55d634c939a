/**
 * Runs the processes of a machine (docs/internals/processes.md). It starts each again when it dies, hands them the connections of the
 * shared ports, and carries the first one's questions to the others. It holds no data and is no member of the cluster.
 *
 *  1. Every folder of a process is started, whatever number is wanted: it may hold replicas.
 *  2. A new folder is made only while the first process runs here as a member of a cluster of version 6.
 *  3. A folder is deleted only when its process was told that it is removed, and the first process stays in a cluster that no longer
 *     lists it. The folders of a machine that is removed, or that a cluster was recovered without, stay as a single node's does.
 *  4. No process outlives the supervisor: each ends when its IPC channel closes.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { assert } from '../../base/assert.ts';
import { FolkmootError } from '../../base/errors.ts';
import type { Logger } from '../../base/log.ts';
import type { OptionName, OptionValues } from '../../base/options.ts';
import { FLOOR_VERSION } from '../../cluster/cluster-version.ts';
import { type Identity, readIdentity } from '../../cluster/membership/identity.ts';
import type { ExitStatus } from '../launch/child-node.ts';
import type { ChildReport } from '../launch/supervision.ts';
import { ownAddress } from '../system/own-name.ts';
import { RealDisk } from '../system/real-disk.ts';
import { afterEnd, restartPause_ms, STEADY_RUN_MS } from './after-end.ts';
import type { Answers, ProcessReport, SupervisorOrder, Topic } from './messages.ts';
import { NodeProcess } from './node-process.ts';
import { discardProcessFolder, processFolder, warnOfLeftovers } from './process-folders.ts';
import { SharedPorts } from './shared-ports.ts';

const POLL_MS = { starting: 50, serving: 1_000 };
/** Below the time after which probes and scrapers give up, so that they hear which process is silent. */
const ANSWER_MS = { probe: 900, metrics: 5_000, members: 5_000 } as const satisfies Record<Topic, number>;

export interface SupervisorOptions {
  readonly options: OptionValues;
  readonly given: readonly OptionName[];
  readonly dataFolder: string;
  readonly wanted: number;
  /** The further processes that have a folder. */
  readonly stored: readonly number[];
  /** Those whose folder still holds what a removed process has left. They are not started. */
  readonly unusable: readonly number[];
  /** The id of the first process; 0 while it has none. */
  readonly machine: number;
  readonly logger: Logger;
  /** Hears what a single node would tell its parent, for the whole machine. */
  readonly report: (report: ChildReport) => void;
}

export class Supervisor {
  readonly #options: SupervisorOptions;
  readonly #log: Logger;
  /** Once the machine's name has been resolved. */
  #ports: SharedPorts | undefined;
  readonly #running = new Map<number, NodeProcess>();
  /** The processes that the machine needs to be ready: the wanted ones that have a folder, or may make one. */
  readonly #expected = new Set([1]);
  /** The last order of each kind for all processes. One that starts later gets them too. */
  readonly #standingOrders = new Map<string, SupervisorOrder>();
  readonly #stopping = new AbortController();
  #machine: number;
  #readyLine = '';
  #hasServed = false;
  #failure: unknown;

  constructor(options: SupervisorOptions) {
    this.#options = options;
    this.#log = options.logger;
    this.#machine = options.machine;
    assert(options.stored.length === 0 || options.machine !== 0, 'further processes come after the first has joined');
  }

  /** Resolves when all processes have ended, after `stop` or the machine's removal. Rejects with the first failure that has ended it. */
  async run(): Promise<void> {
    const { options, wanted, stored } = this.#options;
    // A name may not resolve yet.
    const host = (await ownAddress(options.listen, this.#log, () => this.#isStopping)) ?? options.listen;
    if (this.#isStopping) return;
    const ports = { redisSingle: options['redis-single-port'], cql: options['cql-port'] };
    this.#ports = new SharedPorts({ host, ports }, this.#log, (error) => this.#end(error));
    for (const number of stored) if (number <= wanted) this.#expected.add(number);
    const kept = [1, ...stored].map((number) => this.#orEnd(this.#keepRunning(number)));
    await Promise.all([...kept, this.#orEnd(this.#addProcesses())]);
    if (this.#failure !== undefined) throw this.#failure;
  }

  /** All processes drain at once, so none hands its tablets to another that is about to stop. */
  stop(): void {
    if (this.#isStopping) return;
    this.#stopping.abort();
    for (const running of this.#running.values()) running.stop();
  }

  kill(): void {
    this.#stopping.abort();
    for (const running of this.#running.values()) running.kill();
  }

  tell(order: SupervisorOrder): void {
    if (order.type === 'lab-reply') this.#running.get(1)?.tell(order);
    else {
      this.#standingOrders.set(order.type, order);
      for (const running of this.#running.values()) if (running.isListening) running.tell(order);
    }
  }

  get #isStopping(): boolean {
    return this.#stopping.signal.aborted;
  }

  async #orEnd(work: Promise<void>): Promise<void> {
    await work.catch((error: unknown) => this.#end(error));
  }

  #end(failure: unknown): void {
    this.#failure ??= failure;
    this.stop();
  }

  /** Starts the wanted processes that have no folder yet, once they can join. */
  async #addProcesses(): Promise<void> {
    const { wanted, stored, unusable } = this.#options;
    const taken = new Set([...stored, ...unusable]);
    const missing = Array.from({ length: wanted - 1 }, (_, at) => at + 2).filter((each) => !taken.has(each));
    if (missing.length > 0 && !(await this.#untilSiblingsMayJoin())) return;
    for (const number of missing) this.#expected.add(number);
    const kept = missing.map((number) => this.#orEnd(this.#keepRunning(number)));
    await Promise.all([...kept, this.#untilServing()]);
  }

  /** False when the machine stops first. The cluster of an older folder has to reach the version floor first. */
  async #untilSiblingsMayJoin(): Promise<boolean> {
    while (!this.#isStopping) {
      const first = this.#running.get(1);
      // The first process has the folder's lock by then, so what is read is its own identity.
      const identity = first?.isListening ? await this.#readIdentity(1) : null;
      if (identity?.node && (identity.clusterVersion ?? 0) >= FLOOR_VERSION) {
        this.#machine = identity.node;
        return true;
      }
      await this.#pause(POLL_MS.starting);
    }
    return false;
  }

  /** Null after a failed read: a process itself reports what is wrong with its folder. */
  #readIdentity(number: number): Promise<Identity | null> {
    return readIdentity(new RealDisk(), processFolder(this.#options.dataFolder, number)).catch(() => null);
  }

  async #untilServing(): Promise<void> {
    while (!this.#isStopping && !this.#areAllReady()) await this.#pause(POLL_MS.starting);
    if (!this.#isStopping && !this.#hasServed) this.#announceReady();
  }

  #areAllReady(): boolean {
    return [...this.#expected].every((number) => this.#running.get(number)?.isReady);
  }

  #announceReady(): void {
    this.#hasServed = true;
    this.#options.report({ type: 'ready', line: this.#readyLine });
  }

  /** Rejects when the machine has to end. */
  async #keepRunning(number: number): Promise<void> {
    let shortRuns = 0;
    while (!this.#isStopping) {
      const startedAt_ms = performance.now();
      const { run, status } = await this.#runOnce(number);
      const { wasRemoved } = run;
      const facts = { isStopping: this.#isStopping, wasKilled: status.signal !== null };
      const step = afterEnd({ number, wasRemoved, hasMachineServed: this.#hasServed, ...facts });
      if (step === 'nothing' || step === 'end-machine') {
        if (step === 'end-machine') this.stop();
        // A process that was only just started has no handler for the signal yet.
        const isClean = status.code === 0 || status.signal === 'SIGTERM';
        if (!isClean && (step === 'end-machine' || !wasRemoved)) throw errorOf(run, status);
        this.#expected.delete(number);
        return;
      }
      if (step === 'discard') {
        this.#expected.delete(number);
        if (!(await this.#discard(number)) || number > this.#options.wanted) return;
        this.#expected.add(number);
      } else {
        shortRuns = performance.now() - startedAt_ms < STEADY_RUN_MS ? shortRuns + 1 : 1;
        const pause_ms = restartPause_ms(shortRuns);
        const { message: text } = errorOf(run, status);
        this.#log.error({ pause_ms }, `${text}; process ${number} is started again`);
        if (status.signal !== 'SIGKILL' && status.code !== 0) this.#options.report({ type: 'process-failed', text });
        await this.#pause(pause_ms);
      }
    }
  }

  async #runOnce(number: number): Promise<{ run: NodeProcess; status: ExitStatus }> {
    const { options, given, wanted } = this.#options;
    assert(!this.#running.has(number), 'a folder has one process at a time');
    assert(number === 1 || this.#machine !== 0, 'a further process knows its machine');
    const place = { number, wanted, machine: this.#machine };
    const run: NodeProcess = new NodeProcess({ type: 'assignment', options, given, place }, (report) =>
      this.#hear(run, report),
    );
    this.#setRunning(number, run);
    const status = await run.ended;
    this.#ports?.remove(run);
    this.#setRunning(number, undefined);
    return { run, status };
  }

  #setRunning(number: number, run: NodeProcess | undefined): void {
    if (run === undefined) this.#running.delete(number);
    else this.#running.set(number, run);
    const pids = [...this.#running.values()].flatMap(({ number, pid }) => (pid === undefined ? [] : { number, pid }));
    this.#options.report({ type: 'processes', self: process.pid, pids });
  }

  /** False when the machine stops first, or the folder cannot be emptied. The other processes go on without it. */
  async #discard(number: number): Promise<boolean> {
    while (!this.#isStopping && !(await this.#staysWithout(number))) await this.#pause(POLL_MS.serving);
    if (this.#isStopping) return false;
    const { dataFolder } = this.#options;
    try {
      await discardProcessFolder(dataFolder, number);
    } catch (error) {
      warnOfLeftovers(this.#log, processFolder(dataFolder, number), error);
      return false;
    }
    this.#log.info({}, `process ${number} has left the cluster, and its folder is deleted`);
    return true;
  }

  /** Whether the machine is a member that goes on without that process. */
  async #staysWithout(number: number): Promise<boolean> {
    const first = this.#running.get(1);
    const members = first?.isReady ? await first.ask('members', ANSWER_MS.members) : null;
    const identity = await this.#readIdentity(number);
    return identity !== null && members?.includes(this.#machine) === true && !members.includes(identity.node);
  }

  #hear(from: NodeProcess, report: ProcessReport): void {
    switch (report.type) {
      case 'listening':
        for (const order of this.#standingOrders.values()) from.tell(order);
        if (from.number === 1) this.#options.report(report);
        return;
      case 'ready':
        if (from.number === 1) this.#readyLine = report.line;
        return;
      case 'removed':
        if (from.number === 1) this.#options.report(report);
        return;
      case 'lab-request':
        this.#options.report(report);
        return;
      case 'port':
        // A process that is about to leave would only have to close them again.
        if (from.number <= this.#options.wanted) this.#ports?.setOpen(from, report.port, report.isOpen);
        return;
      case 'connection-taken':
        this.#ports?.confirm(from, report.serial);
        return;
      case 'ping':
        from.tell({ type: 'pong' });
        return;
      case 'ask-siblings':
        void this.#askSiblings(report.topic).then((answers) =>
          from.tell({ type: 'sibling-answers', id: report.id, answers }),
        );
        return;
      default:
    }
  }

  async #askSiblings(topic: Topic): Promise<Answers[Topic][]> {
    if (topic === 'probe') return await Promise.all([...this.#expected].slice(1).map((each) => this.#probe(each)));
    const listening = [...this.#running.values()].filter(({ number, isListening }) => number > 1 && isListening);
    const texts = await Promise.all(listening.map((run) => run.ask('metrics', ANSWER_MS.metrics)));
    return texts.filter((text) => text !== null);
  }

  /** A process that is down is this supervisor's to start again. Only one that hangs makes the machine unhealthy. */
  async #probe(number: number): Promise<Answers['probe']> {
    const run = this.#running.get(number);
    const named = (reason: string): string => `process ${number}: ${reason}`;
    const probe = run?.isListening ? await run.ask('probe', ANSWER_MS.probe) : null;
    if (probe !== null) return { notReady: probe.notReady.map(named), unhealthy: probe.unhealthy.map(named) };
    const isHanging = run?.isListening === true && this.#running.get(number) === run;
    const reasons = [`process ${number} ${isHanging ? 'does not answer' : 'is being started'}`];
    return { notReady: reasons, unhealthy: isHanging ? reasons : [] };
  }

  /** Ends early when the machine stops. */
  async #pause(delay_ms: number): Promise<void> {
    await sleep(delay_ms, undefined, { signal: this.#stopping.signal }).catch(() => undefined);
  }
}

function errorOf({ number, failure }: NodeProcess, { code, signal }: ExitStatus): FolkmootError {
  const how = signal === null ? `with exit code ${code}` : `by ${signal}`;
  return failure ?? new FolkmootError('NODE_ENDED', `process ${number} ended ${how}`, 'The log says why.');
}

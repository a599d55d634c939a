/** The machine and a real `Pipeline` against a model of PostgreSQL and of the pool, which knows what is true. */
import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { assert } from '../../../base/assert.ts';
import { Prng } from '../../../base/prng.ts';
import { Expect, Pipeline } from '../pool/pipeline.ts';
import { Status } from '../protocol/codes.ts';
import { Leaves } from '../sql/session-state.ts';
import { Due, STEPS, type Step } from './after-transaction.ts';
import { type Phase, Pin, SessionMachine, TRANSITIONS } from './session-machine.ts';

/** What the gateway sees in each kind of statement, and what it really does: a trace that some step has to see to. */
const STATEMENTS: Record<string, { due?: number; pin?: Pin; trace?: string }> = {
  select: {},
  begin: {},
  commit: {},
  error: {},
  unlock: {},
  discard: {},
  set: { due: Due.settings, trace: 'readSettings' },
  setInFunction: { due: Leaves.customSettings, trace: 'readSettings' },
  lock: { pin: Pin.whileNeeded, trace: 'lock' },
  lockInFunction: { due: Leaves.unmovable, trace: 'lock' },
  load: { pin: Pin.untilDiscard },
  lastval: { pin: Pin.untilOthersWait },
  listen: { due: Due.channels, trace: 'moveChannels' },
  revoke: { due: Due.revocation, trace: 'announceRevocation' },
  createRole: { due: Due.roles, trace: 'announceRoles' },
  createFunction: { due: Due.functions, trace: 'announceFunctions' },
  alterRole: { due: Due.renewal, trace: 'renewPools' },
};
const KINDS = [...Object.keys(STATEMENTS), 'commit', 'commit', 'unlock', 'select'];
const BEFORE_REPLY = ['announceRevocation', 'announceRoles', 'announceFunctions', 'renewPools'];
const AT_ONCE: Step[] = ['reply', 'announceFunctions', 'renewPools'];

type Message = { type: 'query' | 'parse' | 'execute' | 'sync'; kind: string };

class Backend {
  readonly pipeline = new Pipeline();
  readonly inbox: Message[] = [];
  /** `ready` comes with the status. */
  readonly outbox: ('parsed' | 'completed' | 'discarded' | 'error' | { ready: number })[] = [];
  readonly traces = new Set<string>();
  status: number = Status.idle;
  isSkipping = false;
  isUnsynced = false;
  isCancelled = false;
  hasItsSettings = true;

  get isQuiet(): boolean {
    return this.inbox.length + this.outbox.length === 0 && !this.isUnsynced && this.status === Status.idle;
  }

  runOne(): void {
    const { type, kind } = this.inbox.shift() ?? {};
    if (type === undefined || kind === undefined) return;
    this.isUnsynced = type === 'parse' || type === 'execute';
    if (type === 'sync') this.isSkipping = false;
    else if (this.isSkipping) return;
    else if (type === 'parse') this.outbox.push('parsed');
    else this.#execute(kind);
    if (!this.isUnsynced) this.outbox.push({ ready: this.status });
  }

  #execute(kind: string): void {
    const answerAt = this.outbox.length;
    const isRefused =
      this.status === Status.failed ? kind !== 'commit' : kind === 'discard' && this.status !== Status.idle;
    if (kind === 'error' || isRefused || this.isCancelled) {
      this.outbox.push('error');
      this.isSkipping = this.isUnsynced;
      if (this.status !== Status.idle) this.status = Status.failed;
    } else if (kind === 'begin') this.status = 0x54;
    else if (kind === 'commit') this.status = Status.idle;
    else if (kind === 'unlock') this.traces.delete('lock');
    else if (kind === 'discard')
      for (const trace of ['lock', 'readSettings', 'moveChannels']) this.traces.delete(trace);
    else if (STATEMENTS[kind]?.trace) this.traces.add(STATEMENTS[kind].trace);
    if (!this.outbox.includes('error', answerAt)) this.outbox.push(kind === 'discard' ? 'discarded' : 'completed');
    this.isCancelled = false;
  }
}

class World {
  readonly machine = new SessionMachine();
  readonly prng: Prng;
  readonly seen: Set<string>;
  readonly unsent: Message[] = [];
  backend: Backend | null = null;
  step: Step | null = null;
  cancels = 0;
  /** As the command tracker does, it holds all statements behind DISCARD ALL. */
  isDiscarding = false;
  phase: Phase = 'idle';

  constructor(seed: number, seen: Set<string>) {
    this.prng = new Prng(seed);
    this.seen = seen;
    if (this.prng.chance(0.1)) this.adopt(Pin.always);
  }

  check(): void {
    const { machine, backend } = this;
    machine.assertInvariants();
    if (machine.phase !== this.phase) this.seen.add(`${this.phase} --> ${machine.phase}`);
    this.phase = machine.phase;
    assert(this.cancels === Number(machine.isCancelUnderWay), 'one cancel request is under way at most');
    if (backend !== null) assert(backend.pipeline.isQuiet === backend.isQuiet, 'the pipeline knows when it is quiet');
  }

  sendMessage(hasFaults: boolean): void {
    const { machine, prng } = this;
    if (this.unsent.length === 0 || !machine.takesMessages) return;
    this.isDiscarding &&= this.backend?.pipeline.next !== undefined;
    if (this.isDiscarding && this.unsent[0]?.type !== 'sync') return;
    const action = machine.message(!hasFaults || prng.chance(0.9));
    if (action !== 'send') return;
    if (hasFaults && prng.chance(0.1)) machine.awaitReplay();
    else this.send(this.unsent.shift() as Message);
  }

  send({ type, kind }: Message): void {
    const { pipeline, inbox } = this.backend as Backend;
    if (pipeline.isSkipping && type !== 'sync') return;
    if (type === 'sync') pipeline.sendSync(Expect.sync);
    else if (type === 'query') pipeline.sendQuery();
    else pipeline.sendExtended();
    if (type === 'parse') pipeline.expect(Expect.done);
    else if (type !== 'sync') {
      if (type === 'execute') pipeline.expect(Expect.execute);
      this.isDiscarding = kind === 'discard';
      this.machine.owe(STATEMENTS[kind]?.due ?? 0);
      this.machine.pin(STATEMENTS[kind]?.pin ?? Pin.none);
    }
    inbox.push({ type, kind });
  }

  request(): void {
    const { prng, unsent } = this;
    if (unsent.length >= 4) return;
    const kinds = Array.from({ length: 1 + prng.below(3) }, () => KINDS[prng.below(KINDS.length)] as string);
    if (prng.chance(0.5)) unsent.push({ type: 'query', kind: kinds[0] as string });
    else {
      for (const kind of kinds) unsent.push({ type: 'parse', kind }, { type: 'execute', kind });
      unsent.push({ type: 'sync', kind: '' });
    }
  }

  endWait(): void {
    const { machine } = this;
    if (machine.phase === 'held' || machine.phase === 'catchingUp') machine.waitEnded();
    if (machine.phase !== 'queued') return;
    this.backend = new Backend();
    machine.attach(this.backend.pipeline);
  }

  adopt(pin: Pin): void {
    if (this.backend !== null) return;
    this.backend = new Backend();
    this.backend.traces.add('lock');
    this.machine.adopt(this.backend.pipeline, Due.settings);
    this.machine.pin(pin);
    this.settle();
  }

  answer(): void {
    const answer = this.backend?.outbox.shift();
    if (answer === undefined) return;
    const { pipeline } = this.backend as Backend;
    if (answer === 'parsed') assert(pipeline.answered() === Expect.done, 'each answer finds its request');
    else if (answer === 'completed' || answer === 'discarded') {
      pipeline.statementEnded();
      if (answer === 'discarded') this.machine.discarded();
    } else if (answer === 'error') {
      pipeline.failed();
      this.machine.outcomeKnown();
    } else {
      assert(pipeline.requestEnded(answer.ready) !== null, 'each end finds its request');
      if (!pipeline.isBusy) this.machine.outcomeKnown();
      if (!pipeline.isQuiet) return;
      this.machine.transactionEnded();
      this.settle();
    }
  }

  settle(): void {
    const backend = this.backend as Backend;
    this.check();
    const step = this.machine.nextStep(backend.hasItsSettings);
    this.seen.add(step);
    this.step = step === 'keep' || step === 'detach' ? null : step;
    if (step === 'reply')
      assert(!BEFORE_REPLY.some((each) => backend.traces.has(each)), 'all nodes know before the client');
    if (step === 'keep') assert(backend.hasItsSettings, "a kept backend has its session's settings");
    if (step === 'detach') this.letGo(backend);
    if (AT_ONCE.includes(step)) this.finishStep();
    else if (step !== 'awaitCancel')
      assert(this.cancels === 0 || BEFORE_REPLY.includes(step), 'no cancel hits our query');
  }

  letGo(backend: Backend): void {
    assert(backend.isQuiet && this.cancels === 0, 'nothing of a session hits the next one');
    assert(backend.traces.size === 0, 'a session loses nothing with its backend');
    this.backend = null;
    this.step = null;
  }

  finishStep(): void {
    const { step, backend, machine } = this;
    if (step === null || step === 'awaitCancel' || backend === null) return;
    backend.traces.delete(step);
    if (step === 'readSettings') backend.hasItsSettings = this.prng.chance(0.5);
    if (step === 'applySettings') backend.hasItsSettings = true;
    if (step === 'checkState' && (backend.traces.has('lock') || backend.traces.has('moveChannels')))
      machine.pin(Pin.whileNeeded);
    else if (step === 'checkState') machine.foundNothing();
    this.settle();
  }

  sweep(): void {
    if (!this.machine.needsPinCheck(this.prng.chance(0.5))) return;
    this.machine.beginPinCheck();
    this.settle();
  }

  cancel(): void {
    const action = this.machine.cancel();
    this.seen.add(`cancel: ${action}`);
    if (action === 'send' || action === 'failMessageAndSend') this.cancels += 1;
    if (action === 'dequeue' || action === 'refuse') {
      this.machine.waitEnded();
      this.unsent.length = 0;
    } else if (action.startsWith('failMessage')) this.send({ ...(this.unsent.shift() as Message), kind: 'error' });
  }

  deliverCancel(): void {
    if (this.cancels === 0) return;
    this.cancels -= 1;
    if (this.backend !== null) this.backend.isCancelled = this.backend.inbox.length > 0;
    if (this.machine.cancelArrived()) this.settle();
  }

  failOver(): void {
    if (this.backend === null) return;
    if (!this.machine.backendLost()) this.disconnect();
    else {
      this.seen.add('outlives its backend');
      this.letGo(this.backend);
    }
  }

  disconnect(): void {
    const { backend } = this;
    const disposal = this.machine.close(false);
    this.seen.add(`disposal: ${disposal}`);
    assert((disposal === 'none') === (backend === null), 'no backend is forgotten');
    const isReusable = backend?.isQuiet === true && this.cancels === 0 && this.step === null;
    assert(isReusable === (disposal === 'clean' || disposal === 'discard'), 'only a backend at rest is used again');
    this.backend = null;
  }

  /** What happens by itself. */
  progress(hasFaults: boolean): (() => void)[] {
    return [
      () => this.sendMessage(hasFaults),
      () => this.endWait(),
      () => this.backend?.runOne(),
      () => this.answer(),
      () => this.finishStep(),
      () => this.deliverCancel(),
      () => this.sweep(),
    ];
  }
}

function run(seed: number, seen: Set<string>): void {
  const world = new World(seed, seen);
  const { prng, machine } = world;
  const usual = [
    ...world.progress(true),
    () => prng.chance(0.4) && world.request(),
    () => prng.chance(0.2) && world.cancel(),
  ];
  const rare = [() => world.failOver(), () => world.disconnect(), () => world.adopt(Pin.whileNeeded)];
  for (let count = 0; count < 400; count += 1) {
    const events = prng.chance(0.005) ? rare : usual;
    events[prng.below(events.length)]?.();
    world.check();
    if (machine.phase === 'closed') return;
  }
  const calm = world.progress(false);
  for (let count = 0; count < 100; count += 1) for (const event of calm) event();
  assert(world.unsent.length === 0 && machine.takesMessages, 'without faults every request is answered');
}

const EDGES = Object.entries(TRANSITIONS).flatMap(([from, all]) => all.map((to) => `${from} --> ${to}`));

test('random messages, cancels, disconnections and failovers keep the invariants, and reach every transition and step', () => {
  const seen = new Set<string>();
  for (let seed = 1; seed <= 3_000; seed += 1) expect(() => run(seed, seen), `seed ${seed}`).not.toThrow();
  expect([...EDGES, ...Object.keys(STEPS), 'outlives its backend'].filter((each) => !seen.has(each))).toEqual([]);
  expect([...seen].filter((each) => each.includes(':'))).toHaveLength(11);
});

test('the manual has the true diagram, and the steps in their order', () => {
  const page = readFileSync(new URL('../../../../docs/internals/gateway.md', import.meta.url), 'utf8');
  expect(page.match(/\w+ --> \w+/g)?.toSorted()).toEqual(EDGES.filter((edge) => !edge.endsWith('closed')).toSorted());
  expect(page.match(/(?<=^\| `)\w+(?=` \|)/gm)).toEqual(Object.keys(STEPS));
});

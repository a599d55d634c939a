/**
 * One pipeline of numbered writes, scripts and messages over all tablets, while clients of other nodes look on. Whoever has seen or
 * heard a step must find the earlier ones that succeeded, and what it publishes then must arrive behind their messages. Or nobody listens
 * at first: whoever subscribes and then misses a step must be sent the messages behind it.
 */
import { ConnectionLost } from '../../src/clients/connection-lost.ts';
import { RespError, type RespValue } from '../../src/clients/redis/resp-connection.ts';
import type { RespLine } from '../../src/testing/torture/session.ts';
import type { Machine } from '../cluster/machine.ts';
import type { ClientMachine } from './client-machine.ts';
import { DOOR_PORTS } from './make-door.ts';

const STEPS = 12;
const READERS = 6;
const SUBSCRIBE_MS = 20;
const STALL_MS = 60;
/** A subscriber that got a late message may be disconnected only when its sender has said that it was late. */
const DISCONNECT_MS = 3_000;
const QUIET = "return redis.call('set', KEYS[1], ARGV[1])";
const LOUD = `redis.call('publish', ARGV[2], ARGV[1]) ${QUIET}`;
const MIXES = [['set'], ['set', 'quiet', 'publish'], ['set', 'publish'], ['set', 'loud', 'publish']] as const;
type Kind = (typeof MIXES)[number][number];

export async function checkMixedPipeline(client: ClientMachine): Promise<void> {
  await new MixedPipeline(client).run();
  if (client.prng.chance(0.5)) await new MixedPipeline(client).runUnheard();
}

class MixedPipeline {
  readonly #client: ClientMachine;
  /** Also of its channel. */
  readonly #name: string;
  readonly #kinds: readonly Kind[];
  readonly #lines: RespLine[] = [];
  /** The numbers of steps; a half more from a reader that has seen the step. */
  readonly #heard: number[] = [];
  /** Steps that were not found, and the later one that was known by then. */
  readonly #missed = new Map<number, number>();
  #replies: readonly (RespValue | undefined)[] | undefined;

  constructor(client: ClientMachine) {
    const mix = client.prng.pick<readonly Kind[]>(MIXES);
    this.#client = client;
    this.#name = `mixed:${client.world.nextAttempt()}`;
    this.#kinds = Array.from({ length: STEPS }, () => client.prng.pick(mix));
  }

  async run(): Promise<void> {
    const subscriber = this.#connect(this.#anyMachine(), (push) => {
      if (Array.isArray(push) && push[0] === 'message') this.#heard.push(Number(push[2]));
    });
    void ask(subscriber, 'HELLO', '3');
    // It is confirmed by a push. Only the order of what is heard is judged, so it may also be late.
    void ask(subscriber, 'SUBSCRIBE', this.#name);
    await this.#client.pause(SUBSCRIBE_MS);
    const [ofWriter, ofReader] = [this.#anyMachine(), this.#anyMachine()];
    const [writer, reader] = [this.#connect(ofWriter), this.#connect(ofReader)];
    await Promise.all([ask(writer, 'PING'), ask(reader, 'PING')]);
    const { latency_ms, jitter_ms } = this.#client.world.links.conditions;
    await Promise.all([
      // A read is overtaken by the whole pipeline, or a run is held up behind its claim.
      this.#client.prng.chance(0.4) ? this.#stall(ofReader, 0) : this.#stall(ofWriter, 3 * latency_ms + jitter_ms),
      this.#look(reader),
      this.#write(writer),
      ...Array.from({ length: READERS }, () => this.#watch()),
    ]);
    for (const [step, known] of this.#missed) {
      if (this.#hasSucceeded(step)) this.#fail('pipeline-order', `step ${step} was missing after step ${known}`);
    }
    if (this.#hasOvertaking() && (await this.#staysConnected(subscriber)))
      this.#fail('message-order', `heard ${this.#heard}`);
    for (const line of this.#lines) line.close();
  }

  /** The subscriber comes to the writer's node, which knows of it whatever the links do. */
  async runUnheard(): Promise<void> {
    const { prng, world } = this.#client;
    const machine = this.#anyMachine();
    const [writer, counter] = [this.#connect(machine), this.#connect(machine)];
    const subscriber = this.#connect(machine, () => undefined);
    // One for each step, since a read that meets a claim holds up its connection.
    const readers = this.#kinds.map(() => this.#connect(this.#anyMachine()));
    // The subscriber has no timeout, and its machine may lose power.
    await Promise.all(
      this.#lines.map((line) => (line === subscriber ? void ask(line, 'HELLO', '3') : ask(line, 'PING'))),
    );
    const subscribeAndRead = async (): Promise<unknown[]> => {
      await this.#client.pause(STALL_MS / 6);
      void ask(subscriber, 'SUBSCRIBE', this.#name);
      await this.#client.pause(STALL_MS / 6);
      if (!(await this.#hasSubscriber(counter))) return [];
      return Promise.all(readers.map((line, step) => ask(line, 'GET', this.#keyOf(step))));
    };
    const { latency_ms, jitter_ms } = world.links.conditions;
    const [values] = await Promise.all([
      subscribeAndRead(),
      // A claim is held up, or the run behind it.
      this.#stall(machine, prng.pick([0, 3 * latency_ms + jitter_ms])),
      this.#write(writer),
    ]);
    const missed = this.#kinds.findIndex(
      (kind, step) => kind !== 'publish' && values[step] === null && this.#hasSucceeded(step),
    );
    const unheard = this.#replies?.lastIndexOf(0) ?? -1;
    if (missed >= 0 && unheard > missed && (await this.#hasSubscriber(counter)))
      this.#fail('message-order', `a subscriber missed step ${missed}, and step ${unheard} went to nobody`);
    for (const line of this.#lines) line.close();
  }

  async #hasSubscriber(line: RespLine): Promise<boolean> {
    const reply = await ask(line, 'PUBSUB', 'NUMSUB', this.#name);
    return Array.isArray(reply) && reply[1] === 1;
  }

  #anyMachine(): Machine {
    return this.#client.prng.pick(this.#client.world.machines.filter(({ isRemoved }) => !isRemoved));
  }

  /** One link stands still for a moment: faults that come at any time seldom meet a window. */
  async #stall(from: Machine, after_ms: number): Promise<void> {
    const { links, machines } = this.#client.world;
    const to = this.#client.prng.pick(machines.filter((machine) => machine !== from));
    await this.#client.pause(after_ms);
    links.clog(from.number, to.number);
    await this.#client.pause(STALL_MS);
    links.unclog(from.number, to.number);
  }

  #connect({ host }: Machine, onPush?: (push: RespValue) => void): RespLine {
    const client = this.#client;
    const port = DOOR_PORTS.redisSingle;
    const line = onPush === undefined ? client.respLine(host, port) : client.subscriber(host, port, onPush);
    this.#lines.push(line);
    return line;
  }

  async #write(line: RespLine): Promise<void> {
    const send = (kind: Kind, step: number): Promise<RespValue | undefined> => {
      if (kind === 'publish') return ask(line, 'PUBLISH', this.#name, `${step}`);
      if (kind === 'set') return ask(line, 'SET', this.#keyOf(step), `${step}`);
      return ask(line, 'EVAL', kind === 'quiet' ? QUIET : LOUD, '1', this.#keyOf(step), `${step}`, this.#name);
    };
    const replies = Promise.all(this.#kinds.map(send));
    // A read that arrives alone, while those are under way.
    await this.#client.pause(SUBSCRIBE_MS);
    const type = await ask(line, 'TYPE', this.#name);
    if (type !== undefined && type !== 'none') this.#fail('door-reply', `TYPE got the reply ${type}`);
    this.#replies = await replies;
  }

  async #watch(): Promise<void> {
    const line = this.#connect(this.#anyMachine());
    await this.#client.pause(STALL_MS / 2);
    const known = await this.#look(line);
    if (known >= 0) await ask(line, 'PUBLISH', this.#name, `${known + 0.5}`);
  }

  /** Reads all keys in one pipeline, from the last to the first. Returns the last step that is known to have had its effect. */
  async #look(line: RespLine): Promise<number> {
    const steps = [...this.#kinds.keys()].filter((step) => this.#kinds[step] !== 'publish').reverse();
    const groups: number[][] = [];
    while (steps.length > 0) groups.push(steps.splice(0, this.#client.prng.pick([1, 1, 3])));
    let known = Math.floor(Math.max(-1, ...this.#heard));
    const replies = await Promise.all(
      groups.map((group) => ask(line, group.length > 1 ? 'MGET' : 'GET', ...group.map(this.#keyOf))),
    );
    for (const [index, group] of groups.entries()) {
      const reply = replies[index];
      const values = group.length > 1 || reply === undefined ? reply : [reply];
      if (!Array.isArray(values)) continue;
      for (const [at, step] of group.entries()) {
        if (values[at] === null && step < known) this.#missed.set(step, known);
        if (values[at] !== null && values[at] !== `${step}`)
          this.#fail('door-reply', `key ${step} holds ${values[at]}`);
      }
      known = Math.max(known, ...group.filter((_, at) => values[at] !== null));
    }
    return known;
  }

  #hasOvertaking(): boolean {
    // A reader may see a commit before the messages of its scripts have arrived.
    const mustFollow = (later: number, step: number): boolean =>
      Number.isInteger(later) ? later > step : later > step + 1 && this.#kinds[step] === 'publish';
    return this.#heard.some(
      (step, at) => this.#hasSucceeded(step) && this.#heard.slice(0, at).some((other) => mustFollow(other, step)),
    );
  }

  async #staysConnected(subscriber: RespLine): Promise<boolean> {
    const { scheduler } = this.#client.world;
    for (const end_ms = scheduler.now_ms + DISCONNECT_MS; scheduler.now_ms < end_ms;) await this.#client.pause(100);
    return !subscriber.lost;
  }

  #hasSucceeded(step: number): boolean {
    return this.#replies?.[step] !== undefined;
  }

  readonly #keyOf = (step: number): string => `${step}:${this.#name}`;

  #fail(rule: string, text: string): void {
    this.#client.world.fail(rule, `${this.#name} (${this.#kinds.join(' ')}): ${text}`);
  }
}

/** Undefined unless it has succeeded. */
export async function ask(line: RespLine, ...command: readonly string[]): Promise<RespValue | undefined> {
  try {
    const reply = await line.send(...command);
    return reply instanceof RespError ? undefined : reply;
  } catch (error) {
    if (error instanceof ConnectionLost) return undefined;
    throw error;
  }
}

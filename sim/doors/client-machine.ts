/** The machine of the doors' clients: the sessions and connections of `folkmoot verify`, on simulated time and streams. */
import type { Socket } from 'node:net';
import type { Prng } from '../../src/base/prng.ts';
import { CqlConnection } from '../../src/clients/cql/cql-connection.ts';
import type { Endpoint } from '../../src/clients/redis/cluster-client.ts';
import { RespConnection, type RespValue } from '../../src/clients/redis/resp-connection.ts';
import { CqlSession } from '../../src/testing/torture/cql-session.ts';
import type { Line } from '../../src/testing/torture/line.ts';
import { NotDone, OutcomeOpen } from '../../src/testing/torture/outcome.ts';
import { type RespLine, Session } from '../../src/testing/torture/session.ts';
import type { World } from '../cluster/world.ts';
import { EventKind, Lane } from '../world/scheduler.ts';
import { DOOR_PORTS } from './make-door.ts';
import { socketOn } from './sim-socket.ts';

/** No fault names it: clients reach both sides of a partition. */
const MACHINE = 255;
const TIMEOUT_MS = 1_500;
const BURST_GAP_MS = 20;

export class ClientMachine {
  readonly world: World;
  readonly prng: Prng;
  readonly #lane = new Lane(MACHINE, null);
  readonly #timeout_ms: number;

  constructor(world: World, prng: Prng, timeout_ms = TIMEOUT_MS) {
    this.#timeout_ms = timeout_ms;
    this.world = world;
    this.prng = prng;
  }

  /** For `mean_ms` on average. */
  pause(mean_ms: number): Promise<void> {
    const delay_ms = 2 * mean_ms * this.prng.fraction();
    return new Promise((resolve) => this.world.scheduler.plan(delay_ms, EventKind.client, null, resolve));
  }

  endpoints(port: number): Endpoint[] {
    return this.world.machines.filter(({ isRemoved }) => !isRemoved).map(({ host }) => ({ host, port }));
  }

  readonly respLine = (host: string, port: number): RespLine =>
    this.#impatient(new RespConnection(host, port, { socket: this.#socket(host, port) }));

  /** It has no time-out. */
  subscriber(host: string, port: number, onPush: (push: RespValue) => void): RespLine {
    return new RespConnection(host, port, { socket: this.#socket(host, port), onPush });
  }

  redisSession(port: number): Session {
    return new Session({
      ...this.#sessionOptions(port),
      connect: this.respLine,
      pause: () => this.pause(BURST_GAP_MS),
    });
  }

  cqlSession(pageRows?: number): CqlSession {
    const options = { user: '', password: '', pageRows };
    return new CqlSession({
      ...this.#sessionOptions(DOOR_PORTS.cql),
      connect: (host, port) =>
        this.#impatient(new CqlConnection(host, port, { ...options, socket: this.#socket(host, port) })),
    });
  }

  #sessionOptions(port: number): { endpoints: () => Endpoint[]; prng: Prng; timeout_ms: number } {
    return { endpoints: () => this.endpoints(port), prng: this.prng, timeout_ms: this.#timeout_ms };
  }

  #socket(host: string, port: number): Socket {
    return socketOn(this.world.network.forProcess(this.#lane).connect(host, port));
  }

  /** The connections' own time-outs run on the real clock. */
  #impatient<Request extends readonly unknown[], Reply>(line: Line<Request, Reply>): Line<Request, Reply> {
    const close = (): void => line.close();
    return {
      get lost() {
        return line.lost;
      },
      close,
      send: (...request) => {
        const timeout = this.world.scheduler.plan(this.#timeout_ms, EventKind.client, null, close);
        return line.send(...request).finally(() => timeout.cancel());
      },
    };
  }
}

/** False for the errors that a disturbed cluster may give. */
export async function succeeds(work: Promise<void>): Promise<boolean> {
  try {
    await work;
    return true;
  } catch (error) {
    if (error instanceof NotDone || error instanceof OutcomeOpen) return false;
    throw error;
  }
}

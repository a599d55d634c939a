/** The kinds of case at the Redis door, and the way in which their data is loaded. */
import type { Endpoint } from '../load/client.ts';
import { type Case, type Side, turnOfSteps } from './door.ts';
import { PipelineClient, type Words } from './redis-client.ts';
import { listOf } from './values.ts';

const CONNECTIONS_MAX = 4;
const LOADED_BYTES = 256 * 1_024;

export interface RedisSide extends Side {
  readonly endpoint: Endpoint;
}

export type RedisCase = Case<RedisSide>;
export type Need = RedisCase['needs'][number];

export interface Traits {
  /** Operations in flight, over all connections. */
  readonly depth: number;
  readonly needs?: readonly Need[];
  readonly isOursOnly?: boolean;
  /** The sides may answer in different ways. */
  readonly varies?: boolean;
}

/** The commands of operation number `n`, or its one command. */
type Operation = (n: number, connection: number) => Words | readonly Words[];

export function loading(commands: () => Iterable<Words>): Need {
  return async ({ endpoint }) => {
    const client = new PipelineClient(endpoint);
    const batch: Words[] = [];
    let bytes = 0;
    for (const words of commands()) {
      batch.push(words);
      bytes += words.join('').length;
      if (bytes < LOADED_BYTES) continue;
      await client.send(batch.splice(0));
      bytes = 0;
    }
    if (batch.length > 0) await client.send(batch);
    client.close();
  };
}

type Step = (clients: readonly PipelineClient[], side: RedisSide) => Promise<readonly string[]>;

/** A step does `traits.depth` operations, and resolves with the first lines of their replies. */
export function stepping(
  name: string,
  isWrite: boolean,
  { depth, needs = [], isOursOnly = false, varies }: Traits,
  connections: number,
  makeStep: () => Step,
): RedisCase {
  return {
    name,
    isWrite,
    isOursOnly,
    needs,
    async open(side) {
      const clients = listOf(connections, () => new PipelineClient(side.endpoint));
      const step = makeStep();
      const heads = await step(clients, side);
      return {
        shape: varies ? undefined : heads.join(' '),
        turn: (length_ms) => turnOfSteps(side, () => step(clients, side).then(() => depth), length_ms),
        close() {
          for (const client of clients) client.close();
        },
      };
    },
  };
}

function pipelined(name: string, isWrite: boolean, traits: Traits, operation: Operation): RedisCase {
  const connections = Math.min(CONNECTIONS_MAX, traits.depth);
  return stepping(name, isWrite, traits, connections, () => {
    let n = 0;
    const commandsOf = (connection: number): readonly Words[] => {
      const commands = operation(n++, connection);
      return Array.isArray(commands[0]) ? (commands as readonly Words[]) : [commands as Words];
    };
    return async (clients) => {
      const sent = clients.map((client, at) =>
        client.send(listOf(traits.depth / connections, () => commandsOf(at)).flat()),
      );
      return (await Promise.all(sent)).flat();
    };
  });
}

export const read = (name: string, traits: Traits, operation: Operation): RedisCase =>
  pipelined(name, false, traits, operation);

export const write = (name: string, traits: Traits, operation: Operation): RedisCase =>
  pipelined(name, true, traits, operation);

export const inMulti = (...commands: readonly Words[]): readonly Words[] => [['MULTI'], ...commands, ['EXEC']];

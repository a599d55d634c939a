/** A client raises some keys to the next number, one after the other, while others read them with MGET. Each answer must be one moment. */
import type { RespValue } from '../../src/clients/redis/resp-connection.ts';
import type { ClientMachine } from './client-machine.ts';
import { DOOR_PORTS } from './make-door.ts';
import { ask } from './mixed-pipeline.ts';

const KEYS = 5;
const ROUNDS = 3;

export async function checkSplitReads(client: ClientMachine): Promise<void> {
  const { world, prng } = client;
  const connect = () => client.respLine(prng.pick(client.endpoints(0)).host, DOOR_PORTS.redisSingle);
  const [writer, reader] = [connect(), connect()];
  const attempt = world.nextAttempt();
  const keys = Array.from({ length: KEYS }, (_, at) => `${at}:moment:${attempt}`);
  const answers: (RespValue | undefined)[] = [];
  let isWriting = true;
  const write = async (): Promise<boolean> => {
    let isWhole = true;
    for (let round = 1; round <= ROUNDS && isWhole; round += 1)
      isWhole = (await Promise.all(keys.map((key) => ask(writer, 'SET', key, String(round))))).every(Boolean);
    isWriting = false;
    return isWhole;
  };
  const read = async (): Promise<void> => {
    while (isWriting && !reader.lost) {
      // Two at once go through the connection's lane.
      const reads = Array.from({ length: 1 + prng.below(2) }, () => ask(reader, 'MGET', ...keys));
      answers.push(...(await Promise.all(reads)));
      await client.pause(world.links.conditions.latency_ms + 2);
    }
  };
  const [isWhole] = await Promise.all([write(), read()]);
  for (const line of [writer, reader]) line.close();
  // A write that has failed leaves a gap, which any answer may show.
  const torn = isWhole ? answers.find((answer) => Array.isArray(answer) && !isMoment(answer.map(Number))) : undefined;
  if (torn !== undefined) world.fail('split-read', `MGET ${keys.join(' ')} has answered ${JSON.stringify(torn)}`);
}

function isMoment(numbers: readonly number[]): boolean {
  const [first = 0] = numbers;
  return numbers.every((number, at) => number >= first - 1 && number <= (numbers[at - 1] ?? number));
}

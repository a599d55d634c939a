/** One pipeline comes back to a few counters again and again. A command that passes one which waits for the disk gets the smaller count. */
import type { ClientMachine } from './client-machine.ts';
import { DOOR_PORTS } from './make-door.ts';
import { ask } from './mixed-pipeline.ts';

const STEPS = 16;
const KEYS = 4;

export async function checkRepeatedKeys(client: ClientMachine): Promise<void> {
  const { world, prng } = client;
  const name = `repeated:${world.nextAttempt()}`;
  const { host } = prng.pick(world.machines.filter(({ isRemoved }) => !isRemoved));
  const line = client.respLine(host, DOOR_PORTS.redisSingle);
  const keys = Array.from({ length: STEPS }, () => `${prng.below(KEYS)}:${name}`);
  const replies = await Promise.all(keys.map((key) => ask(line, 'INCR', key)));
  line.close();
  for (const key of new Set(keys)) {
    const counts = replies.filter((reply, step) => keys[step] === key && reply !== undefined).map(Number);
    if (counts.some((count, at) => count <= (counts[at - 1] ?? 0)))
      world.fail('pipeline-order', `${key} counted ${counts}`);
  }
}

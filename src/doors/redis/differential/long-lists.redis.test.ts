/** Lists of many pages against current Redis: the random commands of the list family make only short ones. */
import { expect, onTestFinished, test } from 'vitest';
import { Prng } from '../../../base/prng.ts';
import { shrinkThresholds } from '../../../base/thresholds.ts';
import { ColdRig } from '../../../cluster/routing/cold-rig.test-support.ts';
import { startDoors } from '../door.test-support.ts';
import { CURRENT, hasCurrent, startServer } from './redis-server.test-support.ts';

const KEYS = ['{l}a', '{l}b'] as const;

function randomLine(random: Prng, paddings: readonly number[]): string {
  const key = (): string => (random.chance(0.8) ? KEYS[0] : KEYS[1]);
  const word = (): string => `${random.below(12)}`.padEnd(random.pick(paddings), '.');
  const side = (): string => random.pick(['LEFT', 'RIGHT']);
  const end = (): string => random.pick(['L', 'R']);
  const index = (): number => random.below(400) - 200;
  const push = (): string => `${end()}PUSH ${key()} ${Array.from({ length: 1 + random.below(40) }, word).join(' ')}`;
  const insert = (): string => `LINSERT ${key()} ${random.pick(['BEFORE', 'AFTER'])} ${word()} ${word()}`;
  const rare = [
    () => `COPY ${KEYS[0]} ${KEYS[1]} REPLACE`,
    () => `RENAME ${key()} ${key()}`,
    () => `EXPIRE ${key()} 10000`,
    () => `PERSIST ${key()}`,
    () => `SORT ${key()} BY nosort STORE ${key()}`,
    () => `LTRIM ${key()} ${random.below(200)} ${-1 - random.below(200)}`,
    () => `LRANGE ${key()} 0 -1`,
  ];
  return random.pick([
    push,
    push,
    insert,
    insert,
    () => `${end()}POP ${key()}`,
    () => `${end()}POP ${key()} ${random.below(30)}`,
    () => `LMOVE ${key()} ${key()} ${side()} ${side()}`,
    () => `LSET ${key()} ${index()} ${word()}`,
    () => `LREM ${key()} ${random.below(9) - 4} ${word()}`,
    () => `LINDEX ${key()} ${index()}`,
    () => `LRANGE ${key()} ${index()} ${index()}`,
    () => `LPOS ${key()} ${word()} RANK ${random.pick([-2, 1])} COUNT 3`,
    random.pick(rare),
  ])();
}

test.skipIf(!hasCurrent).each([
  [null, [0, 30]],
  [null, [0, 200, 200, 500]],
  [null, [400]],
  [1, [0, 30]],
  [2, [0, 400]],
])('long lists answer as in Redis, with the thresholds of seed %s and elements of %j bytes', async (seed, paddings) => {
  shrinkThresholds(seed);
  const { client, server } = await startServer(CURRENT.redis);
  const doors = await startDoors(1, 1);
  onTestFinished(async () => {
    client.close();
    server.kill('SIGKILL');
    await doors.stop();
    shrinkThresholds(null);
  });
  new ColdRig(doors.cluster).atRandom(1, 0.05);
  const ours = await doors.single();
  const random = new Prng(seed ?? 0);
  for (let step = 0; step < 400; step += 1) {
    const next = (): string => randomLine(random, paddings);
    for (const line of random.chance(0.2) ? ['MULTI', next(), next(), next(), 'EXEC'] : [next()]) {
      const words = line.split(' ');
      expect(await ours.raw(...words), `${step}: ${line}`).toBe(await client.raw(...words));
    }
  }
});

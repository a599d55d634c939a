/**
 * The door against current Redis and Valkey, with random commands of every family, over small limits and over the usual ones, in RESP2
 * and RESP3. Environment: DIFFERENTIAL_COMMANDS is the number of commands in all (200,000 in CI), and
 * DIFFERENTIAL_SEED draws other commands.
 */
import * as fc from 'fast-check';
import { afterAll, beforeAll, describe, test } from 'vitest';
import { ColdRig } from '../../../cluster/routing/cold-rig.test-support.ts';
import { startDoors, type TestDoors } from '../door.test-support.ts';
import type { RawClient } from '../raw-client.test-support.ts';
import { families } from './families.test-support.ts';
import { CURRENT, hasCurrent, type StartedRedis, startServer } from './redis-server.test-support.ts';
import { compareSequence, STEPS_MAX, sequencesOf } from './sequence.test-support.ts';

const COMMANDS = Number(process.env['DIFFERENTIAL_COMMANDS'] ?? '20000');
const SEED = Number(process.env['DIFFERENTIAL_SEED'] ?? '1');
/** What fast-check draws of up to STEPS_MAX, on average. */
const STEPS_MEAN = STEPS_MAX / 2;

/** Both ways of storing, by the settings that decide between them. */
const storages = [
  { storage: 'collections stored as usual', settings: {} },
  { storage: 'collections that are large at once', settings: { 'packed-max-entries': '2', 'packed-max-bytes': '60' } },
] as const;

describe.skipIf(!hasCurrent)(
  'random commands against Redis and Valkey (skipped without REDIS_8_BIN and VALKEY_9_BIN)',
  () => {
    let references: StartedRedis[];

    beforeAll(async () => {
      references = [await startServer(CURRENT.redis), await startServer(CURRENT.valkey)];
    });

    afterAll(() => {
      for (const { client, server } of references) {
        client.close();
        server.kill('SIGKILL');
      }
    });

    describe.each(storages)('$storage', ({ settings }) => {
      let doors: TestDoors;
      let ours: RawClient;

      beforeAll(async () => {
        doors = await startDoors(1, 1, { configuration: settings });
        new ColdRig(doors.cluster).atRandom(SEED, 0.05);
        ours = await doors.single();
      });
      afterAll(() => doors.stop());

      test.each(families)(
        'are answered alike: $name',
        async (family) => {
          const numRuns = Math.ceil(COMMANDS / families.length / storages.length / STEPS_MEAN);
          await fc.assert(
            fc.property(sequencesOf(family), (steps) => compareSequence(family, steps, ours, references)),
            { numRuns, seed: SEED, endOnFailure: false },
          );
        },
        120_000,
      );
    });
  },
);

import { expect, onTestFinished, test } from 'vitest';
import type { RespConnection } from '../../clients/redis/resp-connection.ts';
import { TrialLoad } from './trial-load.ts';

const SLOW = { timeout: 20_000 };

test('writes that vanish after they were read back count as lost: at the stop, and at a later failure', async () => {
  const stored = new Map<string, string>();
  const send = async (command: string, key: string, value: string) =>
    command === 'SET' ? stored.set(key, value) && 'OK' : (stored.get(key) ?? null);
  const connection = { send, close: () => undefined } as unknown as RespConnection;
  const load = new TrialLoad([{ host: '127.0.0.1', port: 0 }], () => connection);
  onTestFinished(() => load.close());
  const isDone = () => !load.state.isRunning && load.state.verified === load.state.acknowledged;

  await expect.poll(() => load.state.verified, SLOW).toBeGreaterThan(100);
  const vanished = [...stored.keys()].slice(0, 90);
  for (const key of vanished) stored.delete(key);
  load.stop();
  await expect.poll(isDone, SLOW).toBe(true);
  expect(load.state.lost).toBe(vanished.length);

  stored.clear();
  load.readAllAgain();
  await expect.poll(isDone, SLOW).toBe(true);
  expect(load.state.lost).toBe(load.state.acknowledged);
}, 60_000);

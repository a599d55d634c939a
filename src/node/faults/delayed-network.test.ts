import { expect, onTestFinished, test } from 'vitest';
import { LinkDelays } from '../../base/link-delays.ts';
import type { Connection } from '../../base/network.ts';
import { RealNetwork } from '../system/real-network.ts';
import { delayedDialler, delayedNetwork } from './delayed-network.ts';

test('bytes keep their order while the delay changes, and the end comes after them', async () => {
  const delays = new LinkDelays();
  const network = delayedNetwork(new RealNetwork(), delays);
  const listener = await network.listen('127.0.0.1', 0, (accepted) => {
    accepted.onData = (chunk) => void accepted.write(chunk);
  });
  onTestFinished(() => listener.close());
  const connection = network.connect('127.0.0.1', listener.port);
  const echoed: Buffer[] = [];
  connection.onData = (chunk) => echoed.push(chunk);
  const closed = new Promise((resolve) => {
    connection.onClose = resolve;
  });
  const sent: string[] = [];
  const reused = Buffer.alloc(1);
  for (const delay_ms of [30, 0, 10, 20, 0]) {
    delays.set(LinkDelays.keyOf('127.0.0.1', listener.port), delay_ms);
    sent.push(String(sent.length));
    connection.write(reused.fill(sent.at(-1) ?? ''));
  }
  connection.end();
  expect(await closed).toBeNull();
  expect(Buffer.concat(echoed).toString()).toBe(sent.join(''));
});

test('a reader that pauses after each chunk gets them all before the end', async () => {
  const delays = new LinkDelays();
  delays.set(LinkDelays.keyOf('127.0.0.1', 1), 5);
  const inner = { pause: () => undefined, resume: () => undefined } as unknown as Connection;
  const connection = delayedDialler({ connect: () => inner }, delays).connect('127.0.0.1', 1);
  let heard = '';
  connection.onData = (chunk) => {
    heard += chunk;
    connection.pause();
  };
  const heardAtEnd = new Promise((resolve) => {
    connection.onClose = () => resolve(heard);
  });
  for (const letter of 'abc') inner.onData(Buffer.from(letter));
  inner.onClose(null);
  expect(await heardAtEnd).toBe('abc');
});

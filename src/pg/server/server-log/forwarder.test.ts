import { appendFile, mkdtemp, rm, truncate, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { beforeEach, expect, test } from 'vitest';
import { parseEntries } from './entries.ts';
import { LogForwarder } from './forwarder.ts';
import { RecordingSink } from './sink.test-support.ts';

const LONG_BYTES = 17 * 1024 * 1024;
let path: string;
let sink: RecordingSink;

beforeEach(async () => {
  const folder = await mkdtemp(join(tmpdir(), 'fm-log-'));
  path = join(folder, 'postgres.log');
  sink = new RecordingSink();
  return () => rm(folder, { recursive: true });
});

const line = (text: string, label = 'LOG', session = ''): string =>
  `2027-01-01 00:00:00.000 UTC [7] 00000 ${session}${label}:  ${text.replaceAll('\n', '\n\t')}\n`;
const open = async (): Promise<LogForwarder> => (await LogForwarder.open(path, sink)) as LogForwarder;

async function forward(forwarder: LogForwarder, text: string): Promise<void> {
  await appendFile(path, text);
  forwarder.forwardUntil(Promise.resolve());
  await forwarder.idle;
}

test('entries are the same wherever a read ends', () => {
  const session = `(${`\n${line('forged')}`.padEnd(63)}@${'shop'.padEnd(63)}) `;
  const text = (line(`a\n${line('b')}`, 'ERROR', session) + line('c\nd', 'STATEMENT', session)).repeat(3);
  const whole = parseEntries({ text, startsLine: true, end: 'settled' }).entries;
  expect(whole.map(({ parts }) => parts['statement'])).toEqual(['c\nd', 'c\nd', 'c\nd']);
  for (let at = 0; at <= text.length; at += 1) {
    const first = parseEntries({ text: text.slice(0, at), startsLine: true, end: 'growing' });
    const rest = parseEntries({ text: text.slice(first.consumed), startsLine: true, end: 'settled' });
    expect([...first.entries, ...rest.entries]).toEqual(whole);
  }
});

test('each entry comes once, across a rotation and restarts of the node', async () => {
  const messages = Array.from({ length: 900 }, (_, index) => `entry ${index}`);
  await writeFile(path, line('x'.repeat(LONG_BYTES)));
  const forwarder = await open();
  await forward(forwarder, line('first'));
  await appendFile(path, messages.map((message) => line(message)).join(''));
  await forwarder.rotate();
  await forward(await open(), line('rotated'));
  await forward(await open(), line('waiting for WAL to become available at 0/1') + line('last'));
  expect(sink.messages).toEqual(['first', ...messages, 'rotated', 'last']);
});

test('what was logged while forwarding was off stays in the file', async () => {
  await open();
  await LogForwarder.open(path, undefined);
  await appendFile(path, line('off'));
  await forward(await open(), line('on'));
  expect(sink.messages).toEqual(['on']);
});

test('a congested sink gets no entries, and hears how much was rotated away', async () => {
  const forwarder = await open();
  sink.isCongested = () => true;
  for (const message of ['lost', 'kept']) {
    await forward(forwarder, line(message));
    await truncate(path, LONG_BYTES);
    await forwarder.rotate();
  }
  expect(sink.records).toEqual([{ bytes: LONG_BYTES }]);
  sink.isCongested = () => false;
  await forward(forwarder, '');
  expect(sink.messages[1]).toBe('kept');
});

test('the rest of a long entry is skipped, even if it looks like an entry where the window ends', async () => {
  const start = line("statement: SELECT '")
    .trimEnd()
    .padEnd(16 * 1024, 'x');
  await forward(await open(), start + line('hush\nhush') + line('hush', 'DETAIL') + line('next'));
  expect(sink.records).toMatchObject([{ message: 'statement: SELECT ?', truncated: true }, { message: 'next' }]);
});

test.each([
  [
    `duration: 1.5 ms  execute S_1: SELECT "password", 'x', $1; END`,
    'duration: 1.5 ms  execute S_1: SELECT "password", ?, $1; END',
  ],
  ["Parameters: $1 = 'hush'", 'Parameters: $1 = ?'],
  ['parameter "primary_conninfo" changed to "password=hush"', 'parameter ?'],
  ['Failed process was running: SELECT f($a$hush', 'Failed process was running: SELECT f( ?'],
  ['COPY t, line 1: "hush"', 'COPY t, line 1: ?'],
  ['got SCRAM-SHA-256$4096:hush', 'got ?'],
  ['got postgres://a:hush@b', 'got postgres:// ?'],
  [
    `AUDIT: SESSION,1,1,READ,SELECT,,,"SELECT ""a"", 'hush', $1",hush`,
    'AUDIT: SESSION,1,1,READ,SELECT,,,"SELECT ""a"", ?, $1",?',
  ],
  [`"a" is not in this server's history`, `"a" is not in this server's history`],
])('%s is forwarded as %s', async (message, expected) => {
  await forward(await open(), line(message));
  expect(sink.messages).toEqual([expected]);
});

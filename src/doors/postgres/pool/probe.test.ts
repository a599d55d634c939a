import { Duplex } from 'node:stream';
import { expect, test } from 'vitest';
import type { PoolContext } from './pool-context.ts';
import { Probe } from './probe.ts';

function message(type: string, body: string): Buffer {
  const bytes = Buffer.from(`${type}\0\0\0\0${body}`, 'latin1');
  bytes.writeInt32BE(bytes.length - 1, 1);
  return bytes;
}

test('a probe whose question fails within a transaction is closed, so that no other is asked there', async () => {
  const answers = [
    [message('R', '\0\0\0\0'), message('Z', 'I')],
    [message('C', 'BEGIN\0'), message('E', 'SERROR\0C57014\0Mcanceled\0\0'), message('Z', 'E')],
  ];
  const server = new Duplex({
    read: () => undefined,
    write(_chunk, _encoding, written) {
      setImmediate(() => this.push(Buffer.concat(answers.shift() ?? [])));
      written();
    },
  });
  const host = { routes: { epoch: 1, view: {} }, servers: { connect: () => server }, now_ms: 0 };
  const probe = new Probe(host as unknown as PoolContext, 1);
  const seen = await new Promise((resolve) =>
    probe.ask('BEGIN; SELECT; COMMIT', (rows) => resolve([rows, probe.isClosed])),
  );
  expect([seen, answers]).toEqual([[null, true], []]);
});

import { spawnSync } from 'node:child_process';
import { expect, test } from 'vitest';
import { BACKENDS } from './ends.test-support.ts';

/** In a process of its own, whose seccomp filter answers one system call with EPERM. */
function startRefused(call: number): Record<string, unknown> {
  const script = `
    import { once } from 'node:events';
    import { readdirSync, readFileSync, readlinkSync } from 'node:fs';
    import { connect, createServer } from 'node:net';
    import koffi from 'koffi';
    import { linkOf, socketBackend } from '${import.meta.dirname}/links.ts';
    const filter = Buffer.alloc(32);
    [[0x20, 0, 0], [0x15, 1, ${call}], [6, 0, 0x50001], [6, 0, 0x7fff0000]].forEach(([code, otherwise, value], at) => {
      filter.writeUInt16LE(code, 8 * at);
      filter[8 * at + 3] = otherwise;
      filter.writeUInt32LE(value, 8 * at + 4);
    });
    const program = new BigUint64Array([4n, koffi.address(filter)]);
    const prctl = koffi.load(null).func('int prctl(int, long, void *, long, long)');
    if (prctl(38, 1, null, 0, 0) !== 0 || prctl(22, 2, program, 0, 0) !== 0) throw new Error('no seccomp');
    const target = (name) => { try { return readlinkSync('/proc/self/fd/' + name); } catch { return ''; } };
    const sets = () => readdirSync('/proc/self/fd').filter((name) => target(name).includes('eventpoll')).length;
    const before = sets();
    const backend = socketBackend();
    const left = { sets: sets() - before, hasAio: readFileSync('/proc/self/maps', 'utf8').includes('[aio]') };
    const { promise: heard, resolve: hear } = Promise.withResolvers();
    const server = createServer((socket) => linkOf(socket).lendTo(hear));
    await once(server.listen(0, '127.0.0.1'), 'listening');
    connect(server.address().port, '127.0.0.1').write('x');
    await heard;
    console.log(JSON.stringify({ backend, ...left }));
    process.exit();`;
  const { stdout, stderr } = spawnSync(process.execPath, ['--input-type=module', '-e', script], {
    encoding: 'utf8',
    timeout: 20_000,
  });
  if (stdout === '') throw new Error(stderr);
  return JSON.parse(stdout);
}

test.skipIf(!BACKENDS.includes('batched')).each([
  ['io_setup', 206],
  ['io_getevents', 208],
  ['io_submit', 209],
  ['epoll_wait', 232],
])('where %s is refused, the portable backend serves and nothing is left behind', (_name, call) => {
  expect(startRefused(call)).toEqual({ backend: 'portable', sets: 0, hasAio: false });
});

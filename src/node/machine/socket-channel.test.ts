import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { describe, expect, onTestFinished, test } from 'vitest';
import { MAY_HAVE_SOCKET_CALLS } from '../../base/link/socket-calls.ts';
import { silentLogger } from '../../base/log.ts';
import { freeAddresses, type NodeAddress } from '../launch/addresses.ts';
import type { ProcessReport } from './messages.ts';
import { SharedPorts, type Taker } from './shared-ports.ts';
import { SOCKET_CHANNEL, sendSocket } from './socket-channel.ts';

const PROGRAM = join(import.meta.dirname, 'taking-process.test-support.ts');
const CLIENTS = 97;

/** All clients wait in the supervisor before the process's first confirmation counts. `answers` are empty for those that were closed. */
async function storm(state: 'free' | 'full' | 'exhausted', beforeBatch?: (pid: number) => void) {
  const [{ host, ports }] = (await freeAddresses(1)) as [NodeAddress];
  const shared = new SharedPorts({ host, ports }, silentLogger, () => expect.unreachable());
  const child = spawn('sh', ['-c', 'ulimit -n 256; exec "$@"', 'sh', process.execPath, PROGRAM, state], {
    stdio: ['ignore', 'ignore', 'inherit', 'ipc', 'pipe'],
  });
  const channel = (child.stdio[SOCKET_CHANNEL] as Socket).on('error', () => undefined);
  const batches: number[] = [];
  let ahead = 0;
  const taker: Taker = {
    isReady: true,
    sendAhead(accepted) {
      if (ahead++ === 0) beforeBatch?.(child.pid as number);
      return sendSocket(channel, accepted);
    },
    hand(order, socket) {
      if (socket !== undefined) batches.push(1 + ahead);
      ahead = 0;
      child.send(order, socket, { keepOpen: true }, () => undefined);
    },
  };
  const ended = once(child, 'close').then(() => shared.remove(taker));
  onTestFinished(() => {
    child.kill('SIGKILL');
    return ended;
  });
  await once(child, 'message');
  shared.setOpen(taker, 'cql', true);
  const allWait = Promise.withResolvers<void>();
  child.on('message', async (report: ProcessReport) => {
    await allWait.promise;
    if (report.type === 'connection-taken') shared.confirm(taker, report.serial);
  });
  const clients = Array.from({ length: CLIENTS }, () => connect(ports.cql, host));
  const answers = Promise.all(clients.map((client) => text(client)));
  await Promise.all(clients.map((client) => once(client, 'connect')));
  for (let turn = 0; turn < CLIENTS; turn += 1) await nextTurn();
  allWait.resolve();
  return { child, batches, answers };
}

describe.runIf(MAY_HAVE_SOCKET_CALLS)('connections that wait in the supervisor', { timeout: 60_000 }, () => {
  test('reach the process 32 in a turn', async () => {
    const { batches, answers } = await storm('free');
    const turns = await answers;
    expect(turns).not.toContain('');
    expect(batches).toEqual([1, 32, 32, 32]);
    // After a stall, a batch's first socket may come in another turn than its rest.
    expect(new Set(turns).size).toBeLessThanOrEqual(7);
  });

  test('reach a process that refuses clients in few at a time', async () => {
    const turns = await (await storm('full')).answers;
    expect(turns).not.toContain('');
    expect(
      Math.max(
        ...Map.groupBy(turns, String)
          .values()
          .map(({ length }) => length),
      ),
    ).toBeLessThanOrEqual(8);
  });

  test('are closed if the process has no free descriptor', async () => {
    const { batches, answers } = await storm('exhausted');
    expect(new Set(await answers)).toEqual(new Set(['']));
    expect(batches).toEqual([1, 32, 32, 32]);
  });

  test('are closed if the process dies with a batch on its way', async () => {
    const { child, batches, answers } = await storm('free', (pid) => process.kill(pid, 'SIGSTOP'));
    await expect.poll(() => batches.length, { timeout: 30_000 }).toBe(2);
    child.kill('SIGKILL');
    expect((await answers).filter((answer) => answer === '').length).toBeGreaterThanOrEqual(CLIENTS - 32);
  });
});

/** A real Redis of this machine, to compare with. */

import { type ChildProcess, spawn } from 'node:child_process';
import { freePorts } from '../../../../test/support/ports.ts';
import { RawClient } from '../raw-client.test-support.ts';

export { CURRENT, hasCurrent, hasRedis } from '../../../../test/support/probes.ts';

export interface StartedRedis {
  readonly server: ChildProcess;
  readonly client: RawClient;
}

export const startRedis = (...flags: string[]): Promise<StartedRedis> => startServer('redis-server', ...flags);

export async function startServer(program: string, ...flags: string[]): Promise<StartedRedis> {
  const port = (await freePorts()).redis;
  const settings = ['--port', String(port), '--bind', '127.0.0.1', '--save', '', '--appendonly', 'no'];
  const server = spawn(program, [...settings, ...flags], { stdio: 'ignore' });
  for (let attempt = 0; ; attempt += 1) {
    try {
      const client = await RawClient.connect(port);
      if ((await client.call('PING')) === 'PONG') return { server, client };
    } catch (error) {
      if (attempt > 300) throw error;
      await new Promise((resolve) => setTimeout(resolve, 100));
    }
  }
}

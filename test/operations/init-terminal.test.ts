/** `folkmoot init` in front of a person: `script` gives it a terminal. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { expect, onTestFinished, test } from 'vitest';
import { folkmoot, killCommands, portFlags, RunningCommand, until } from '../support/command.ts';
import { freePorts } from '../support/ports.ts';
import { works } from '../support/probes.ts';
import { needs } from '../support/programs.ts';

const COMMAND = fileURLToPath(new URL('../../bin/folkmoot.js', import.meta.url));
const hasScript = works('script', '--version');

async function initTyping(host: string, first: string, second: string): Promise<{ code: number; screen: string }> {
  const line = `'${process.execPath}' '${COMMAND}' init ${host} --superuser=admin`;
  const terminal = spawn('script', ['--quiet', '--return', '--echo=never', '--command', line, '/dev/null']);
  onTestFinished(() => void terminal.kill());
  const closed = once(terminal, 'close');
  let screen = '';
  terminal.stdout.on('data', (text) => {
    screen += text;
  });
  for (const [question, answer] of Object.entries({ 'first user: ': first, 'Once more: ': second })) {
    await until(question, () => screen.includes(question), 60_000);
    terminal.stdin.write(`${answer}\r`);
  }
  return { code: (await closed)[0], screen };
}

test.skipIf(!hasScript)(
  `init asks for the password twice, and forms nothing when the two differ${needs(hasScript, 'script')}`,
  async () => {
    const folder = await mkdtemp(join(tmpdir(), 'folkmoot-init-'));
    onTestFinished(() => killCommands().then(() => rm(folder, { recursive: true })));
    const ports = await freePorts();
    const flags = [...portFlags(ports), `--join=127.0.0.1:${ports.peer}`, '--postgres=off', '--tablets=1'];
    const node = new RunningCommand(['start', `--data=${folder}`, ...flags]);
    await node.printed(/waiting for `folkmoot init`/);
    const host = `--host=127.0.0.1:${ports.admin}`;
    expect(await initTyping(host, 'hush-1', 'hush-2')).toMatchObject({
      code: 2,
      screen: expect.stringContaining('the two passwords differ'),
    });
    expect(JSON.parse((await folkmoot('doctor', '--json', host)).stdout).findings).toMatchObject([
      { code: 'not-formed' },
    ]);
    const { code, screen } = await initTyping(host, 'hush-1', 'hush-1');
    expect([code, screen.includes('hush')]).toEqual([0, false]);
    await node.ready();
    const advice = /fewer than 3 nodes.*\nbefore production:\n.*ADVICE: nothing has lately read the metrics/s;
    expect((await folkmoot('doctor', host)).stdout).toMatch(advice);
    const headers = { Authorization: `Basic ${btoa('admin:hush-1')}` };
    expect((await fetch(`http://127.0.0.1:${ports.admin}/api/login`, { method: 'POST', headers })).status).toBe(200);
    expect((await folkmoot('backup', '--now', host)).stderr).toContain('this cluster does not back itself up');
  },
);

/** `folkmoot up -- PROGRAM`, and `up --json`. */
import { chmod, mkdtemp, readdir, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Redis } from 'ioredis';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { COMMAND } from '../../src/base/package.ts';
import { shellLine } from '../../src/base/shell-line.ts';
import { killCommands, RunningCommand } from '../support/command.ts';
import { GATEWAY_POSTGRES_BIN, hasPostgres, needsPostgres, works } from '../support/probes.ts';
import { needs, Program, run } from '../support/programs.ts';

const SMALL = ['--nodes=1', '--tablets=1', '--postgres=off'];
/** The temporary folder of the commands. */
let folder = '';

beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), 'fm-up-'));
  await chmod(folder, 0o755);
});

afterEach(async () => {
  await killCommands();
  await rm(folder, { recursive: true, force: true });
});

function up(args: readonly string[], environment: Record<string, string> = {}): RunningCommand {
  return new RunningCommand(['up', ...args], { TMPDIR: folder, ...environment });
}

/** A program that has `redis`. */
function script(text: string): string[] {
  const head =
    "import { Redis } from 'ioredis'; const redis = new Redis(process.env.REDIS_URL, { retryStrategy: null });";
  return ['--', process.execPath, '--input-type=module', '--eval', `${head} ${text}`];
}

async function leftBehind(): Promise<string[]> {
  const { stdout } = await run('ps', ['-A', '-ww', '-o', 'args=']);
  return [...(await readdir(folder)), ...stdout.split('\n').filter((line) => line.includes(folder))];
}

test('several run at once, each with its own cluster, output and exit code', async () => {
  const text = "console.log(await redis.incr('n'), process.argv[2]); process.exit(Number(process.argv[1]))";
  const ended = await Promise.all(
    ['0', '7'].map((code) => up([...SMALL, '--json', '--log-level=info', ...script(text), code, '--help $HOME']).ended),
  );
  expect(ended).toMatchObject([0, 7].map((code) => ({ code, stdout: '1 --help $HOME\n' })));
  expect(ended[0]?.stderr).toMatch(/^\{"urls":/m);
  expect(await leftBehind()).toEqual([]);
});

test.skipIf(!hasPostgres)(
  `psql and folkmoot find the cluster, whatever the environment said${needsPostgres}`,
  async () => {
    const misleading = {
      PGSERVICE: 'real',
      PGHOST: join(folder, 'real'),
      BROKER: 'redis://:hunter2@127.0.0.1:1',
      FOLKMOOT_DATA: join(folder, 'everyday'),
    };
    const line =
      '"$1" -XAtc "SELECT 1" && "$1" -XAtc "SHOW transaction_read_only" "$DATABASE_READ_URL" && "$2" "$3" status >&2';
    const programs = [join(GATEWAY_POSTGRES_BIN, 'psql'), process.execPath, COMMAND];
    const result = await up(['--tls', '--', 'sh', '-c', line, 'sh', ...programs], misleading).ended;
    expect(result).toMatchObject({ code: 0, stdout: '1\non\n' });
    expect(result.stderr).toMatch(/runs without .*PGSERVICE, BROKER/);
    expect(result.stderr).not.toContain('hunter2');
    expect(await leftBehind()).toEqual([]);
  },
);

test('the backups and the audit log that the environment names stay untouched', async () => {
  const everyday = { FOLKMOOT_BACKUP_TO: join(folder, 'backups'), FOLKMOOT_AUDIT_LOG: join(folder, 'audit') };
  const text = "await redis.set('a', 1); process.exit(0)";
  for (const environment of [everyday, { FOLKMOOT_STANDBY_OF: join(folder, 'primary') }]) {
    expect(await up([...SMALL, ...script(text)], environment).ended).toMatchObject({ code: 0 });
    expect(await leftBehind()).toEqual([]);
  }
});

test('a closed standard error, as behind `2>&1 | head`, costs neither the exit code nor the clean-up', async () => {
  const command = up([...SMALL, '--log-level=info', ...script('process.exit(4)')], { DB_HOST: 'real' });
  command.process.stderr?.destroy();
  expect((await command.ended).code).toBe(4);
  expect(await leftBehind()).toEqual([]);
});

test('a folder that is named keeps its data, although the addresses change', async () => {
  const args = ['--nodes=3', '--tablets=1', '--postgres=off', `--data=${join(folder, 'kept')}`];
  const counter = script("console.log(await redis.incr('n')); process.exit(3)");
  for (const stdout of ['1\n', '2\n']) expect(await up([...args, ...counter]).ended).toMatchObject({ code: 3, stdout });
  expect(await leftBehind()).toEqual(['kept']);
});

test.each([
  ['SIGTERM', 'signal'],
  ['SIGINT', 'signal'],
  ['SIGINT', 'signalGroup'],
] as const)('after %s by %s, the program can still clean up in the cluster', async (signal, how) => {
  const text = `process.on('${signal}', () => setTimeout(async () => process.exit(40 + await redis.dbsize()), 500));
    await redis.set('a', 1); console.log('waiting')`;
  const command = up([...SMALL, ...script(text)]);
  await command.printed(/waiting/);
  command[how](signal);
  expect((await command.ended).code).toBe(41);
  expect(await leftBehind()).toEqual([]);
});

const hasScript = works('script', '-qec', 'true', '/dev/null');

test.skipIf(!hasScript)(`a terminal's Ctrl-C reaches the program once${needs(hasScript, 'script')}`, async () => {
  const file = join(folder, 'count.mjs');
  await writeFile(
    file,
    `let n = 0; process.on('SIGINT', () => { n += 1; setTimeout(() => process.exit(40 + n), 500); });
    setInterval(() => undefined, 1_000); console.log('waiting');`,
  );
  const words = [process.execPath, COMMAND, 'up', ...SMALL, '--', process.execPath, file];
  const terminal = new Program('script', ['-qec', `exec ${shellLine(...words)}`, '/dev/null']);
  await terminal.printed(/waiting/);
  terminal.process.stdin?.write('\x03');
  expect((await terminal.ended).code).toBe(41);
});

test('a program that a signal ends gives the exit code that a shell would', async () => {
  expect((await up([...SMALL, '--', 'sh', '-c', 'kill -KILL $$']).ended).code).toBe(137);
});

test('a signal during the start ends it without running the program', async () => {
  const command = up(['--postgres=off', '--log-level=info', '--', 'echo', 'ran']);
  await expect.poll(() => readdir(folder)).not.toEqual([]);
  command.signal('SIGTERM');
  expect(await command.ended).toMatchObject({ code: 143, stdout: '' });
  expect(await leftBehind()).toEqual([]);
});

test('the nodes do not outlive a command that is killed', async () => {
  const command = up([...SMALL, ...script("console.log('waiting')")]);
  await command.printed(/waiting/);
  command.killGroup();
  await expect.poll(leftBehind).toEqual([expect.stringMatching(/^folkmoot-/)]);
});

test.each([
  [['--', 'no-such-program'], 127, 'the program "no-such-program" was not found'],
  [['--', './LICENSE'], 126, 'is not an executable file'],
  [['pytest'], 2, 'folkmoot up [OPTIONS] -- PROGRAM'],
  [['--'], 2, 'no program follows'],
])('up %j starts nothing', async (args, code, text) => {
  const result = await up([`--data=${join(folder, 'data')}`, ...args]).ended;
  expect(result).toMatchObject({ code, stdout: '', stderr: expect.stringContaining(text) });
  expect(await leftBehind()).toEqual([]);
});

test('a restore that fails says why', async () => {
  const text = `const answer = await fetch(process.env.FOLKMOOT_RESTORE_URL, { method: 'POST' });
    const guessed = await fetch(new URL('/restore', answer.url), { method: 'POST' });
    console.log(guessed.status, answer.status, await answer.text()); process.exit(0)`;
  expect((await up([...SMALL, ...script(text)]).ended).stdout).toMatch(/^404 409 no snapshot has been taken/);
});

test('--json prints one line with the addresses, and nothing else', async () => {
  const command = up(['--nodes=2', '--json', '--free-ports', `--postgres-bin=${folder}`]);
  await command.printed(/^\{"urls".*\n/);
  const { urls, nodes, environment } = JSON.parse(command.stdout);
  expect(environment.REDIS_URL).toBe(urls.redis);
  const redis = new Redis(nodes[1].urls.redis);
  expect(await redis.incr('n')).toBe(1);
  redis.disconnect();
  command.signal('SIGTERM');
  expect(await command.ended).toMatchObject({ code: 0, stderr: expect.stringContaining('no PostgreSQL door') });
  expect(command.stdout.trim().split('\n')).toHaveLength(1);
});

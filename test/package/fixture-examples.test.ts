/** The examples of docs/getting-started/testing.md, each under its own test runner. */
import { copyFile, mkdir, mkdtemp, rm, symlink } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterEach, expect, onTestFinished, test } from 'vitest';
import { killCommands, RunningCommand } from '../support/command.ts';
import { GO_EXAMPLES, hasPostgres, needsPostgres, PYTEST } from '../support/probes.ts';
import { needs } from '../support/programs.ts';

const ROOT = fileURLToPath(new URL('../..', import.meta.url));

afterEach(killCommands);

const up = (environment: Record<string, string>, ...program: string[]) =>
  new RunningCommand(['up', '--nodes=1', '--', ...program], environment).ended;

test.skipIf(!hasPostgres)(`Vitest${needsPostgres}`, async () => {
  const project = await mkdtemp(join(tmpdir(), 'folkmoot-project-'));
  onTestFinished(() => rm(project, { recursive: true, force: true }));
  await mkdir(join(project, 'node_modules'));
  await symlink(ROOT, join(project, 'node_modules/folkmoot'));
  for (const name of ['ioredis', 'pg', 'vitest'])
    await symlink(join(ROOT, 'node_modules', name), join(project, 'node_modules', name));
  await copyFile(join(ROOT, 'examples/node/shop.test.js'), join(project, 'shop.test.js'));
  const vitest = join(ROOT, 'node_modules/vitest/vitest.mjs');
  const { ended } = new RunningCommand(['run', `--root=${project}`], { NO_COLOR: '1' }, [process.execPath], vitest);
  expect(await ended).toMatchObject({ code: 0, stdout: expect.stringContaining('2 passed') });
});

const hasPytest = hasPostgres && PYTEST !== undefined;

test.skipIf(!hasPytest)(`pytest${needs(hasPytest, 'PostgreSQL and pytest')}`, async () => {
  const environment = { PYTHONPATH: PYTEST ?? '', PYTHONDONTWRITEBYTECODE: '1', PYTEST_DISABLE_PLUGIN_AUTOLOAD: '1' };
  const result = await up(
    environment,
    'python3',
    '-m',
    'pytest',
    '-p',
    'no:cacheprovider',
    join(ROOT, 'examples/python'),
  );
  expect(result).toMatchObject({ code: 0, stdout: expect.stringContaining('2 passed') });
});

/** Whoever has built the other examples has Go and their modules. */
const hasGo = hasPostgres && GO_EXAMPLES !== undefined;

test.skipIf(!hasGo)(`go test${needs(hasGo, 'PostgreSQL and Go')}`, { timeout: 300_000 }, async () => {
  const result = await up(
    { CGO_ENABLED: '0' },
    'go',
    '-C',
    join(ROOT, 'examples/go'),
    'test',
    '-count=1',
    '-v',
    './shop',
  );
  expect(result).toMatchObject({ code: 0, stdout: expect.stringContaining('--- PASS: TestOrders/second') });
});

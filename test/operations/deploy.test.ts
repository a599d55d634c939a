/** The files of deploy/ as their tools read them. The release tests run them. */
import { readdirSync, readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { resolveOptions } from '../../src/base/option-values.ts';
import { VERSION } from '../../src/base/package.ts';
import { ALL_VALUES, CHART, composeEnvironments, composeServices, DEPLOY, output, UNIT } from '../support/deploy.ts';
import { works } from '../support/probes.ts';
import { needs, run } from '../support/programs.ts';

const hasHelm = works('helm', 'version');
const hasCompose = works('docker-compose', 'version');
const hasPromtool = works('promtool', '--version');
const hasSystemd = works('systemd-analyze', '--version');

test.skipIf(!hasHelm)(
  `the chart gives options that a node takes, and refuses wrong values${needs(hasHelm, 'helm')}`,
  async () => {
    await output('helm', 'lint', '--strict', CHART, ...ALL_VALUES);
    const text = await output('helm', 'template', 'db', CHART, '--namespace=shop', ...ALL_VALUES);
    expect(text).toContain(`example.test/folkmoot:${VERSION}`);
    expect(text.match(/(?<=hostname: ).*/g)).toEqual([0, 1, 2, 3, 4].map((pod) => `db-${pod}.db.example.test`));
    const flags = Object.fromEntries(
      [...text.matchAll(/- "?--([\w-]+)(?:=([^"\n]*))?/g)].map(([, name, value]) => [name, value ?? true]),
    );
    const environment = Object.fromEntries(
      [...text.matchAll(/name: (FOLKMOOT_\w+)(?:, value: "(.*)")?/g)].map(([, name, value]) => [name, value ?? 'x']),
    );
    const { values, warnings } = resolveOptions('start', { flags, environment });
    expect(warnings).toEqual([]);
    expect(values).toMatchObject({
      join: [0, 1, 2].map((pod) => `db-${pod}.db-nodes.shop.svc`),
      'auto-init': true,
      listen: '$(FOLKMOOT_HOST)',
      announce: '$(FOLKMOOT_NAME).db.example.test',
      'seal-every-ms': 3_600_000,
      'backup-to': 's3://backups/shop',
      'standby-of': 's3://backups/east',
      's3-web-identity-token-file': '/s3/token',
      'standby-s3-credentials-file': '/s3/standby-credentials',
    });
    for (const [value, named] of [
      ['image.repository=', 'repository'],
      ['replica=3', 'replica'],
      ['storage.size=20GB', 'size'],
    ]) {
      const refusal = await run('helm', ['template', 'db', CHART, ...ALL_VALUES, `--set=${value}`]);
      expect(refusal).toMatchObject({ code: 1, stdout: '', stderr: expect.stringContaining(String(named)) });
    }
  },
);

test.skipIf(!hasCompose)(
  `the Compose file describes three members, and names a missing secret${needs(hasCompose, 'docker-compose')}`,
  async () => {
    const nodes = (await composeEnvironments()).map((environment) =>
      resolveOptions('start', { flags: {}, environment }),
    );
    for (const { values, warnings } of nodes) {
      expect([values.join, values['auto-init'], warnings]).toEqual([nodes.map((node) => node.values.listen), true, []]);
    }
    const consoles = (await composeServices()).flatMap(({ ports }) => ports.filter(({ target }) => target === 7_070));
    expect(consoles).toMatchObject(
      ['17070', '27070', '37070'].map((published) => ({ host_ip: '127.0.0.1', published })),
    );
    const { stderr } = await run('docker-compose', [`--file=${DEPLOY}/compose.yaml`, '--env-file=/dev/null', 'config']);
    expect(stderr).toMatch(/FOLKMOOT_\w+ is missing a value: set it to/);
  },
);

test('the image takes several versions of PostgreSQL, and adds their repository only if Debian lacks one', async () => {
  const [step = ''] = /(?<=^RUN )(.*\\\n)*.*/m.exec(readFileSync(`${DEPLOY}/Dockerfile`, 'utf8')) ?? [];
  // Everything that would change this machine is replaced. The stand-in for apt knows what Debian 12 has.
  const script = step
    .replaceAll('apt-get', 'apt')
    .replace(/\/usr\/share\S+\.sh/, 'repository')
    .replace(/mkdir .*|echo .*|rm -rf .*/g, (command) => (command.endsWith('\\') ? 'true \\' : 'true'));
  const standIns = `repository() { added=yes; echo repository; }
    apt() { case "$added $*" in ' '*postgresql-18*) return 100;; *postgresql-1*) shift 4; echo "$@";; esac; }`;
  const build = (versions: string) => output('env', `POSTGRES=${versions}`, 'sh', '-c', `${standIns}\n${script}`);
  expect(await build('15')).toBe('postgresql-15\n');
  expect(await build('15 18')).toBe('repository\npostgresql-15 postgresql-18\n');
});

test.skipIf(!hasSystemd)(`systemd knows every line of the unit${needs(hasSystemd, 'systemd-analyze')}`, async () => {
  expect(await run('systemd-analyze', ['verify', '--recursive-errors=no', UNIT])).toMatchObject({
    code: 0,
    stderr: '',
  });
});

test.skipIf(!hasPromtool)(
  `each alert fires after its fault, and not before${needs(hasPromtool, 'promtool')}`,
  async () => {
    expect(await run('promtool', ['test', 'rules', `${DEPLOY}/monitoring/alerts.test.yml`])).toMatchObject({ code: 0 });
    const names = (file: string) =>
      new Set(readFileSync(`${DEPLOY}/monitoring/${file}`, 'utf8').match(/Folkmoot[A-Z]\w+/g));
    expect(names('alerts.test.yml')).toEqual(names('alerts.yml'));
  },
);

test('each alert and each finding of doctor is named by a test that provokes it on a real cluster', () => {
  const textOf = (folder: string, isWanted: (name: string) => boolean): string => {
    const url = new URL(folder, import.meta.url);
    const names = readdirSync(url, { recursive: true, encoding: 'utf8' }).filter(isWanted);
    return names.map((name) => readFileSync(new URL(name, url), 'utf8')).join();
  };
  const codes =
    textOf('../../src/admin/doctor/', (name) => !name.includes('.test.')).match(/(?<=code: ')[\w-]+/g) ?? [];
  const alerts =
    textOf('../../deploy/monitoring/', (name) => name === 'alerts.yml').match(/(?<=alert: Folkmoot)\w+/g) ?? [];
  const tests = textOf('../', (name) => name.endsWith('.test.ts'));
  expect(Math.min(codes.length, alerts.length)).toBeGreaterThan(10);
  expect([...codes, ...alerts].filter((name) => !new RegExp(`'(Folkmoot)?${name}'`).test(tests))).toEqual([]);
});

import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { silentLogger } from '../base/log.ts';
import { completeNodeOptions, loadOptions, nodeOptionsFrom } from './options.ts';

let folder = '';

beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 'folkmoot-options-'));
});

afterAll(() => rm(folder, { recursive: true }));

async function fileWith(text: string | Buffer): Promise<string> {
  const path = join(folder, `${Math.random()}.json`);
  await writeFile(path, text);
  return path;
}

test('the config file may be named by flag or environment, and loses against both', async () => {
  const config = await fileWith('{ "redis-port": 1, "admin-port": 2, "join": ["a", "b"] }');
  const byFlag = await loadOptions('start', { config, 'redis-port': '11' }, {});
  expect(byFlag.values).toMatchObject({ 'redis-port': 11, 'admin-port': 2, join: ['a', 'b'] });
  const byVariable = await loadOptions('start', {}, { FOLKMOOT_CONFIG: config, FOLKMOOT_ADMIN_PORT: '12' });
  expect(byVariable.values).toMatchObject({ 'redis-port': 1, 'admin-port': 12 });
});

test('a folder that is really named ~ stays the one that is meant, as version 0.1.0 made it', async () => {
  const before = process.cwd();
  process.chdir(folder);
  try {
    await mkdir('~/data', { recursive: true });
    const dataOf = async (data: string) => (await loadOptions('start', { data }, { HOME: '/home/anna' })).values.data;
    expect(await dataOf('~/data')).toBe('~/data');
    expect(await dataOf('~/other')).toBe('/home/anna/other');
  } finally {
    process.chdir(before);
  }
});

test('a config file that is missing or no JSON is an error with the path', async () => {
  await expect(loadOptions('start', { config: '/nowhere/x.json' }, {})).rejects.toMatchObject({
    code: 'CONFIG_FILE',
    message: 'cannot read the config file /nowhere/x.json',
  });
  const config = await fileWith('redis-port: 1');
  await expect(loadOptions('start', { config }, {})).rejects.toMatchObject({
    code: 'CONFIG_FILE',
    message: expect.stringContaining(`${config} is not JSON`),
  });
});

test('a mistake in the config file is named with its line', async () => {
  const config = await fileWith('{\n  "redis-port": 1\n  "zone": "a"\n}\n');
  await expect(loadOptions('start', { config }, {})).rejects.toThrow(/at line 3$/);
});

const COMMENTED = String.raw`// Zürich's "first" node
{
  /* Two lines,
     // and a " in them */
  "name": "a//b /* c */ \",]", // why
  "zone": "d\\", /**/ "join": ["e", /* "f" */],
  // "redis-port": 1
}
// no line end`;

test.each<[string, string | Buffer]>([
  ['UTF-8', COMMENTED],
  ['a byte order mark and CRLF', `\ufeff${COMMENTED.replaceAll('\n', '\r\n')}`],
  ['CR', COMMENTED.replaceAll('\n', '\r')],
  ['UTF-16', Buffer.from(`\ufeff${COMMENTED}`, 'utf16le')],
  ['a Western code page', Buffer.from(COMMENTED, 'latin1')],
])('a config file with %s takes comments and trailing commas, and its strings stay as they are', async (_how, text) => {
  const { values } = await loadOptions('start', { config: await fileWith(text) }, {});
  expect(values).toMatchObject({ name: 'a//b /* c */ ",]', zone: 'd\\', join: ['e'], 'redis-port': 6_379 });
});

test.each([
  ['/* a\r\n b */ {\r\n// c\r\n"zone": b\r\n}', 4],
  ['{ // a\n"zone": "a",\n/* never closed\n"name": "b"\n}', 3],
  ['{ "zone": "a", // a\n,\n}', 2],
  ['{ // a\n"redis-port": 1/**/2\n}', 2],
  ['{ // a\n"zone": "a // b,\n"name": "c"\n}', 2],
])('comments do not hide or shift the mistake in %j', async (text, line) => {
  const config = await fileWith(text);
  await expect(loadOptions('start', { config }, {})).rejects.toThrow(new RegExp(`at line ${line}$`));
});

test('every option of a node gets its value', async () => {
  const flags = {
    'max-clients': '5',
    listen: '10.0.0.1',
    zone: 'east',
    'admin-trust': 'none',
    'tls-dir': '/certs',
    'peer-secret': 'c'.repeat(64),
    'postgres-bin': '/pg/bin',
    'postgres-user': 'postgres',
    'announce-cql-port': '19042',
    'audit-log': '/audit.log',
  };
  const { values } = await loadOptions('start', flags, {});
  const options = nodeOptionsFrom(values, '/data', silentLogger);
  expect(options).toMatchObject({ dataFolder: '/data', host: '10.0.0.1', zone: 'east', clients_max: 5 });
  expect(options.announce).toEqual({ host: undefined, ports: { cql: 19_042 } });
  for (const [name, value] of Object.entries(options)) if (name !== 'name') expect(value, name).toBeDefined();
});

test('a program that embeds a node says what differs from the defaults', () => {
  const alone = completeNodeOptions({ dataFolder: '/data' });
  expect(alone).toMatchObject({ host: '127.0.0.1', autoInit: true, replicationFactor: 3, tick_ms: 50 });
  const member = completeNodeOptions({ dataFolder: '/data', join: ['a', 'b'], tick_ms: 10 });
  expect(member).toMatchObject({ autoInit: false, tick_ms: 10, ports: { redis: 6_379 } });
});

test.each([
  ['{\n"name": "a",\n"superuser-password":hunter2,\n"zone": "b"\n}', /at line 3$/],
  ['{\n"superuser-password": "hunter2",\n\n"join": ["a",,],\n"zone": "b"\n}', /at line 4$/],
  ['{\r\n"superuser-password": "hunter2,\r\n"zone": "b"\r\n}', /at line 2$/],
  ['{\n"superuser-password": "hunter2"\n', /at line 2$/],
  ['{"superuser-password": ["hunter2"]}', /in double quotes$/],
])('no error quotes a password of the config file %j', async (text, message) => {
  const error = await loadOptions('start', { config: await fileWith(text) }, {}).catch((thrown) => thrown);
  expect(error.message).toMatch(message);
  expect(`${error.message} ${error.cause}`).not.toContain('hunter');
});

import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { type AddressInfo, createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import { freePorts } from '../../test/support/ports.ts';
import { loadClientOptions } from './own-node.ts';

const NODE = { listen: '127.0.0.9', 'admin-port': 7_171, 'tls-dir': '/tls' };
const DEFAULTS = { host: '127.0.0.1', ca: undefined };
const folder = mkdtempSync(join(tmpdir(), 'folkmoot-own-node-'));
const config = join(folder, 'node.json');
const listener = createServer((socket) => socket.destroy()).listen(0, '127.0.0.1');
await once(listener, 'listening');
const taken = { 'admin-port': (listener.address() as AddressInfo).port };
const free = { 'admin-port': (await freePorts()).admin };

afterAll(() => {
  listener.close();
  rmSync(folder, { recursive: true });
});

async function load(file: object | string, flags: Record<string, unknown>, environment = {}, usualFile = config) {
  writeFileSync(config, typeof file === 'string' ? file : JSON.stringify(file));
  const { values, warnings } = await loadClientOptions('backup', flags, environment, usualFile);
  return { ...values, warnings };
}

test('the flag, the variable and the usual file give the address and the CA, and nothing else', async () => {
  const file = { ...NODE, keep: 'last=1', user: 'anna', host: '127.0.0.8', 'of-a-later-release': 1 };
  const found = { host: NODE.listen, ca: '/tls/ca.crt', keep: undefined, user: undefined, warnings: [] };
  const none = join(folder, 'none');
  expect(await load(file, { config }, {}, none)).toMatchObject({ ...found, 'admin-port': 7_171 });
  expect(await load(file, free, { FOLKMOOT_CONFIG: config }, none)).toMatchObject({ ...found, ...free });
  expect(await load(file, { ...free, ca: '/own.crt' })).toMatchObject({ ...found, ca: '/own.crt' });
  expect(await load(file, free, {}, none)).toMatchObject({ ...DEFAULTS, warnings: [] });
});

test('with a host, or for the child of a node, the file is not read', async () => {
  const untouched = { ...DEFAULTS, 'admin-port': 7_070, warnings: [] };
  expect(await load(NODE, { config, host: '127.0.0.1' })).toMatchObject(untouched);
  expect(await load('{', {}, { FOLKMOOT_HOST: '127.0.0.1' })).toMatchObject(untouched);
  expect(await load('{', { supervised: true })).toMatchObject(untouched);
});

test.each(['{', '[]', '{"admin-port": "x"}'])('the broken file %s stops only a command that names it', async (text) => {
  const warned = { ...DEFAULTS, warnings: [expect.stringContaining(folder)] };
  expect(await load(text, free)).toMatchObject(warned);
  expect(await load(text, free, { FOLKMOOT_CONFIG: folder })).toMatchObject(warned);
  await expect(load(text, { config })).rejects.toThrow(config);
});

test('a trial cluster at the default address is still the one that is meant', async () => {
  expect(await load(NODE, taken)).toMatchObject({ ...DEFAULTS, warnings: [expect.stringContaining('--config')] });
  expect(await load(NODE, { ...taken, config })).toMatchObject({ host: NODE.listen, warnings: [] });
});

test('a node at the default address is asked as before, unless that lacks its CA', async () => {
  const node = { ...NODE, ...taken, listen: '0.0.0.0', announce: '127.0.0.7' };
  expect(await load(node, taken)).toMatchObject({ host: '127.0.0.7', ca: '/tls/ca.crt', warnings: [] });
  expect(await load(node, { ...taken, ca: '/own.crt' })).toMatchObject({ ...DEFAULTS, ca: '/own.crt' });
  expect(await load({ ...node, 'client-tls': 'optional' }, taken)).toMatchObject({ ...DEFAULTS, warnings: [] });
});

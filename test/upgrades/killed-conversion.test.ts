/** The start of a sample's node is killed before each change that its conversion makes to the folder. The next start loses nothing. */
import { cpSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { unpackSample } from '../support/cluster-sample.ts';
import { entriesOf, withFaults } from '../support/store-files.ts';

const IN_LMDB = ['0.1', '0.2', '0.3', '0.4', '0.5-migrating'];
const STORES = ['store', 'store.spare'];
/** The first whose release knows sorted files. */
const CLOSED_VERSION = 5;

function copy(from: string, to: string): void {
  rmSync(to, { recursive: true, force: true });
  cpSync(from, to, { recursive: true, filter: (path) => !/\/(process\.lock|postgres)/.test(path) });
}

/** As the next start would find them. */
async function convertedStores(data: string): Promise<string[]> {
  const stores = await Promise.all(STORES.map((store) => entriesOf(join(data, store))));
  return stores.map((entries) => entries.map(([key, value]) => key + value.latin1Slice()).join());
}

test.each(IN_LMDB)('the folder of %s', { timeout: 900_000 }, async (name) => {
  const { nodes, members } = await unpackSample(name, '--postgres=off');
  const data = nodes.dataOf(2);
  const original = `${data}.original`;
  copy(join(data, 'store'), join(data, 'store.spare'));
  copy(data, original);
  const expected = await convertedStores(data);
  let kills = 0;
  for (;;) {
    copy(original, data);
    nodes.env = withFaults({ KILL_AT_CHANGE: kills + 1 });
    const start = nodes.start(2, members[2], members);
    const converted = start.printed(/in sorted files now.*store\.spare/).then(
      () => true,
      () => false,
    );
    const isDone = await Promise.race([converted, start.ended.then(() => false)]);
    await nodes.kill(2);
    if (isDone) break;
    kills += 1;
    // A release before 0.5 would take sorted files for an empty store.
    if (readdirSync(join(data, 'store')).includes('manifest'))
      expect(JSON.parse(readFileSync(join(data, 'node.json'), 'utf8')).version).toBeGreaterThanOrEqual(CLOSED_VERSION);
    expect(
      (await convertedStores(data)).map((entries, at) => entries === expected[at]),
      `kill ${kills}`,
    ).toEqual([true, true]);
  }
  expect(kills).toBeGreaterThan(8);
});

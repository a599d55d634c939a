/**
 * A start that converts, and a downgrade, are killed before each change that they make to a folder with a store and spare replicas.
 * Whatever is left, each older release refuses without a trace or opens with all data, and this build goes on in either direction.
 */
import { cpSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { silentLogger } from '../../src/base/log.ts';
import { END } from '../../src/migrations/lmdb/progress.ts';
import { openStore } from '../../src/node/open-store.ts';
import { LoneNode } from '../support/lone-node.ts';
import { buildRelease, hasRelease, needsRelease } from '../support/released-build.ts';
import { digestsOf, isConverted, withFaults } from '../support/store-files.ts';

const HELD = { flags: ['--hold-cluster-version=3'] };
const LONG = { timeout: 900_000 };
const RECOVER = ['recover', '1', '--force', '--dry-run'];
const REFUSAL = { code: 1, stderr: expect.stringContaining('upgraded to a newer Folkmoot') };

function copy(from: string, to: string): void {
  rmSync(to, { recursive: true, force: true });
  cpSync(from, to, { recursive: true, filter: (path) => !/process\.lock/.test(path) });
}

/** Before it reads `node.json`, release 0.5 tries the disk with this piece of reserve, and so removes one that a kill has left. */
function withoutProbe(data: string): unknown {
  return { ...digestsOf(data), 'store/0-1048576.reserve': undefined };
}

/** Read from a copy, which that converts. */
async function spareEntries({ data }: LoneNode): Promise<string[]> {
  copy(join(data, 'store.spare'), `${data}.spare`);
  const { store } = await openStore(`${data}.spare`, false, silentLogger);
  const entries: string[] = [];
  store.scan('', END, false, (key, value) => entries.push(key + value.latin1Slice()) > 0);
  await store.close();
  return entries;
}

async function nodeOfOldRelease() {
  const node = await LoneNode.make();
  await node.serve({ script: await buildRelease('0.3') }, () => node.write(0, 200, 3_000));
  copy(join(node.data, 'store'), join(node.data, 'store.spare'));
  return { node, spares: await spareEntries(node) };
}

/** Resolves with whether the older releases refuse the folder. */
async function checkWhatIsLeft(node: LoneNode, spares: readonly string[]): Promise<boolean> {
  const { data } = node;
  const left = `${data}.left`;
  copy(data, left);
  const isClosed = JSON.parse(readFileSync(join(data, 'node.json'), 'utf8')).version !== 3;
  for (const release of ['0.3', '0.4', '0.5'] as const) {
    const script = await buildRelease(release);
    if (isClosed) {
      expect(await node.offline(RECOVER, { script })).toMatchObject(REFUSAL);
      expect(await node.start({ script }).ended).toMatchObject(REFUSAL);
      expect(withoutProbe(data)).toEqual(withoutProbe(left));
    } else {
      expect(await node.offline(RECOVER, { script })).toMatchObject({ code: 0 });
      await node.serve({ script });
      copy(left, data);
    }
  }
  await node.serve(HELD);
  expect([isConverted(data), isConverted(data, 'store.spare')]).toEqual([true, true]);
  expect(await spareEntries(node)).toEqual(spares);

  copy(left, data);
  expect(await node.offline(['downgrade'])).toMatchObject({ code: 0 });
  for (const store of ['store', 'store.spare'])
    expect(readdirSync(join(data, store)).filter((name) => /manifest|\.run$/.test(name))).toEqual([]);
  await node.serve({ script: await buildRelease('0.3') });
  expect(await spareEntries(node)).toEqual(spares);
  return isClosed;
}

describe.skipIf(!hasRelease)(`older releases and this build lose nothing${needsRelease}`, () => {
  test('when a start is killed at any point of its conversion', LONG, async () => {
    const { node, spares } = await nodeOfOldRelease();
    const original = `${node.data}.original`;
    copy(node.data, original);
    const closed: boolean[] = [];
    for (let isDone = false; !isDone;) {
      copy(original, node.data);
      const env = withFaults({ KILL_AT_CHANGE: closed.length + 1 });
      const killed = node.start({ ...HELD, env });
      await Promise.race([killed.ended, killed.ready().catch(() => undefined)]);
      killed.killGroup();
      isDone = /in sorted files now.*store\.spare/.test((await killed.ended).stderr);
      closed.push(await checkWhatIsLeft(node, spares));
    }
    expect(closed.join()).toMatch(/^false,false(,true){10,}$/);
  });

  test('when a downgrade is killed at any point', LONG, async () => {
    const { node, spares } = await nodeOfOldRelease();
    await node.serve(HELD, async () => {
      await node.write(100, 300, 100);
      await node.write(50, 150, null);
    });
    const original = `${node.data}.original`;
    copy(node.data, original);
    const closed: boolean[] = [];
    for (let isDone = false; !isDone;) {
      copy(original, node.data);
      const env = withFaults({ KILL_AT_CHANGE: closed.length + 1 });
      isDone = (await node.offline(['downgrade'], { env })).signal === null;
      closed.push(await checkWhatIsLeft(node, spares));
    }
    expect(closed.join()).toMatch(/^(true,){10,}false$/);
  });
});

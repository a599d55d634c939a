import { join } from 'node:path';
import { describe, expect, onTestFinished, test } from 'vitest';
import { silentLogger } from '../../base/log.ts';
import type { ChangeOptions } from '../../cluster/catalog/catalog.ts';
import { GOOD_STANDING } from '../../cluster/leadership/standing.ts';
import { RelayThreads } from '../../node/relay-threads.ts';
import { RealClock } from '../../node/system/real-clock.ts';
import { GROUP_KEY } from '../group/group-record.ts';
import { needsPostgres, oneValue, PATIENCE, systemUser, until, useServers } from '../server/postgres.test-support.ts';
import { lastMove, MOVE_KEY } from './directory.ts';
import type { DirectoryRequest } from './directory-rules.ts';
import { MOVE, TestCatalog, VOTERS } from './move-model.test-support.ts';
import { guestsOf } from './move-rules.ts';
import { type GroupsOptions, type LocalServers, PostgresGroups } from './postgres-groups.ts';
import { recoverGroups } from './recovered-groups.ts';

type BeforeChange = (type: string) => Promise<unknown> | undefined;

/** Those of node 2, which hears of no other. */
function unstartedGroupsOn(catalog: TestCatalog, beforeChange: BeforeChange = () => undefined) {
  const fenced: boolean[] = [];
  const leading: (() => void)[] = [];
  const watchers = new Set<() => void>();
  const nodes = VOTERS.map(({ node, name }) => ({ id: node, name, ports: { postgres: 5432 } }));
  const cluster = {
    view: () => ({ self: 2, nodes }),
    serve: () => undefined,
    serveTunnel: () => undefined,
    noteFolderChanged: () => undefined,
    health: { sicknessOf: () => '', isHardToReach: () => false },
    onLeadingMetadata: (listener: () => void) => leading.push(listener),
    standingOf: () => GOOD_STANDING,
    backup: { isRestoring: false },
    folderHistory: { clusterId: 'a', origin: 'a', rolledBack: 0 },
    catalog: {
      serve: () => undefined,
      watch: (_section: string, watcher: () => void) => {
        watchers.add(watcher);
        return () => watchers.delete(watcher);
      },
      section: () => ({ records: catalog.now }),
      change: async (_section: string, request: DirectoryRequest, { isFenced }: ChangeOptions) => {
        fenced.push(isFenced);
        await beforeChange(request.type);
        const result = catalog.change(request);
        for (const watcher of watchers) watcher();
        return result;
      },
    },
  } as unknown as GroupsOptions['cluster'];
  let dead = 0;
  const succeed = (node: number): void => {
    dead = node;
    Object.assign(cluster, { leadsMetadata: true });
    for (const listener of leading) listener();
    Object.assign(cluster, { leadsMetadata: false });
  };
  const liveness = {
    supportFrom: () => 1,
    supportFor: (node: number) => Number(node !== dead),
    isSupportEnding: () => false,
    isSupportSteady: () => true,
    epochOf: () => 1,
    mayVote: () => true,
    relay: new RelayThreads(() => ({ certificates: undefined, secret: undefined, step: 'require' }), silentLogger),
  };
  const groups = new PostgresGroups({ cluster, clock: new RealClock(), logger: silentLogger, ...liveness });
  onTestFinished(() => groups.stop());
  return { groups, fenced, succeed };
}

async function groupsOn(catalog: TestCatalog, open: LocalServers['open'] = async () => null, before?: BeforeChange) {
  const made = unstartedGroupsOn(catalog, before);
  await made.groups.start({ open, remove: async () => undefined });
  return made;
}

function withTwoGroups(): TestCatalog {
  const catalog = new TestCatalog();
  catalog.change({ type: 'add-group', voters: VOTERS, firstHas: [] });
  return catalog;
}

test('a node that is starting shows the current members, and does not say that it runs without PostgreSQL', async () => {
  const catalog = new TestCatalog();
  catalog.edit((records) => records.delete(GROUP_KEY));
  const { groups } = unstartedGroupsOn(catalog);
  expect(groups.first.view()).toMatchObject({ availability: 'starting', servers: [] });
  await groups.first.answer(1, { type: 'quiesce', epoch: 1, patience_ms: 0 });
  catalog.change({ type: 'form', voters: VOTERS });
  expect(groups.first.view().servers).toMatchObject(VOTERS.map(({ node }) => ({ node, role: 'down' })));
  await groups.start({ open: async () => null, remove: async () => undefined });
  expect(groups.first.view().availability).toBe('off');
});

test('a new leader of the metadata suspects a dead primary at once', async () => {
  const { groups, succeed } = await groupsOn(new TestCatalog());
  const { epoch = 0, primary = 0 } = groups.first.record ?? {};
  succeed(primary);
  await expect.poll(() => groups.first.record?.epoch).toBe(epoch + 1);
});

test('a node that cannot open its server of a group still follows the group', async () => {
  const catalog = withTwoGroups();
  const { groups } = await groupsOn(catalog, async (id) => (id === 1 ? null : Promise.reject(new Error('no room'))));
  expect(groups.get(2).view().primary).toBe(0);
  catalog.open(2);
  await expect.poll(() => groups.get(2).view()).toMatchObject({ availability: 'serving', primary: 1 });
});

test('a primary whose server cannot be opened is replaced', async () => {
  const catalog = new TestCatalog();
  catalog.change({ type: 'add-group', voters: VOTERS.slice(1), firstHas: [] });
  catalog.open(2);
  const { groups } = await groupsOn(catalog, async (id) => (id === 1 ? null : Promise.reject(new Error('no room'))));
  await expect.poll(() => groups.get(2).record).toMatchObject({ phase: 'recruiting', deposed: 2 });
});

test('all gateways know the group of a database before it is made', async () => {
  const { groups, fenced } = await groupsOn(withTwoGroups());
  await groups.reserve('shop', 1);
  await groups.reserve('blog', 2);
  expect(fenced).toEqual([false, true]);
});

describe.skipIf(needsPostgres !== '')(`the source of a move${needsPostgres}`, PATIENCE, () => {
  const rig = useServers();

  test('keeps log for servers that are being copied', async () => {
    const catalog = new TestCatalog();
    catalog.edit((records) => records.delete(GROUP_KEY));
    catalog.change({ type: 'form', voters: VOTERS.slice(1, 2) });
    catalog.change({ type: 'begin-move', ...MOVE });
    const server = await rig.server('one');
    server.roomForLog = async () => Number.POSITIVE_INFINITY;
    const kept = new Promise((resolve) => (server.keepLog = async (bytes) => resolve(bytes)));
    const local = { server, folder: join(rig.folder, 'one'), socketFolder: join(rig.folder, 'to'), user: systemUser };
    await groupsOn(catalog, async (id) => (id === 1 ? local : null));
    expect(await kept).toBe(8 * 2 ** 30);
  });

  /** `before`: what the primary finds. Resolves with what came of `sql` at the moment when the group opened. */
  async function atOpening(before: string, sql: string) {
    const catalog = new TestCatalog();
    catalog.edit((records) => records.delete(GROUP_KEY));
    catalog.change({ type: 'form', voters: VOTERS.slice(1, 2) });
    const server = await rig.server('one');
    const handOver = async (): Promise<void> => {
      await server.query('CREATE DATABASE shop ALLOW_CONNECTIONS false');
      await server.query(before);
      const oid = (await oneValue(server, "SELECT oid FROM pg_database WHERE datname = 'shop'")) ?? '';
      catalog.change({ type: 'begin-move', ...MOVE, oid });
      catalog.edit((records) => records.put(MOVE_KEY, { ...lastMove(records), phase: 'opening' }));
    };
    const alter = `SET lock_timeout = '50ms'; ${sql}`;
    let handedOver: Promise<void> | undefined;
    let altered: Promise<string> | undefined;
    const local = { server, folder: join(rig.folder, 'one'), socketFolder: join(rig.folder, 'to'), user: systemUser };
    const { groups } = await groupsOn(
      catalog,
      async (id) => (id === 1 ? local : null),
      (type) => {
        if (type === 'promoted') handedOver ??= handOver();
        if (type === 'open') altered ??= server.query(alter).then(() => 'acknowledged', String);
        return altered ?? handedOver;
      },
    );
    const outcome = async () => {
      await until(() => altered !== undefined);
      return altered;
    };
    return { server, outcome, note: () => groups.first.member?.report().note };
  }

  const COMMENT = "COMMENT ON DATABASE shop IS 'ours'";

  test('has locked the old copy when a new primary begins to serve', async () => {
    const { outcome } = await atOpening('SELECT', COMMENT);
    expect(await outcome()).toContain('lock timeout');
  });

  test('does not serve while it cannot lock it, and says why', async () => {
    const { server, outcome, note } = await atOpening('CREATE DATABASE folkmoot_moved_database', COMMENT);
    await expect.poll(note, { timeout: 30_000 }).toMatch(/old copy of "shop" is not locked: .*already exists/);
    await server.query('DROP DATABASE folkmoot_moved_database');
    expect(await outcome()).toContain('lock timeout');
  });
});

describe.skipIf(needsPostgres !== '')(`a server that found no room${needsPostgres}`, PATIENCE, () => {
  const rig = useServers();

  test('is opened later', async () => {
    const server = await rig.server('one');
    const local = { server, folder: join(rig.folder, 'one'), socketFolder: join(rig.folder, 'to'), user: systemUser };
    let isFull = true;
    const open = async (id: number) => (id === 1 ? null : isFull ? Promise.reject(new Error('no room')) : local);
    const { groups } = await groupsOn(withTwoGroups(), open);
    isFull = false;
    await expect.poll(() => groups.get(2).member !== null, { timeout: 30_000 }).toBe(true);
  });
});

test('after a recovery the servers of a move do not follow the source again', () => {
  const catalog = new TestCatalog();
  catalog.change({ type: 'begin-move', ...MOVE });
  catalog.edit((records) => records.put(MOVE_KEY, { ...lastMove(records), phase: 'holding' }));
  expect(guestsOf(catalog.now)?.to).toBe(2);
  catalog.edit((records) => recoverGroups(records, [2]));
  expect(guestsOf(catalog.now)).toBeNull();
});

/** The doors of a cluster in one process: real tablets in memory, a catalog in memory, and the first node's port for clients. */

import { silentLogger } from '../../../base/log.ts';
import { Prng } from '../../../base/prng.ts';
import { TestClock } from '../../../base/test-clock.test-support.ts';
import { shrinkThresholds } from '../../../base/thresholds.ts';
import { AccessControl } from '../../../cluster/access/access-control.ts';
import { ACCESS_SECTION, putInitialAccess } from '../../../cluster/access/access-records.ts';
import type { Role } from '../../../cluster/access/role.ts';
import { MemoryCatalog } from '../../../cluster/catalog/memory-catalog.test-support.ts';
import { NEWEST_VERSION } from '../../../cluster/cluster-version.ts';
import { ColdRig } from '../../../cluster/routing/cold-rig.test-support.ts';
import { type RigRouter, RouterRig } from '../../../cluster/routing/router-rig.test-support.ts';
import type { ListenOptions } from '../../common/door-ports.ts';
import type { CqlDoor } from '../door.ts';
import { makeCqlDoor } from '../make-door.ts';
import { slotOfKey } from '../rows/layout.ts';
import { CQL_SECTION } from '../schema/records.ts';
import { WireClient } from './wire-client.test-support.ts';

/** What an earlier version has stored: records of the schema, and keys and values of its tablets in hexadecimal digits. */
export interface StoredData {
  readonly records: readonly (readonly [string, unknown])[];
  readonly keys: readonly (readonly [string, string])[];
}

export interface TestDoor {
  readonly rig: RouterRig;
  readonly router: RigRouter;
  readonly clock: TestClock;
  readonly catalog: MemoryCatalog;
  readonly door: CqlDoor;
  connect(user?: string): Promise<WireClient>;
  stop(): Promise<void>;
}

const SCHEMA_VERSION = 100;

async function load({ records, keys }: StoredData, catalog: MemoryCatalog, rig: RouterRig): Promise<void> {
  catalog.serve(CQL_SECTION, (_request, section) => {
    for (const [key, record] of records) section.put(key, record);
  });
  // Tablets remember which version of the schema their leaders need.
  while (records.length > 0 && catalog.section(CQL_SECTION).version < SCHEMA_VERSION)
    await catalog.change(CQL_SECTION, null);
  for (const [hex, value] of keys) {
    const key = Buffer.from(hex, 'hex').toString('latin1');
    rig.storeOf(slotOfKey(key)).run((transaction) => transaction.put(key, Buffer.from(value, 'hex')));
  }
}

/** With `stored` it is the door of a cluster that an earlier release has formed. With `roles` clients have to log in. */
export async function startDoor(
  tablets = 8,
  stored?: StoredData,
  nodes = 1,
  { roles, ...options }: Pick<ListenOptions, 'memory'> & { readonly roles?: readonly Role[] } = {},
): Promise<TestDoor> {
  const clock = new TestClock();
  const catalog = new MemoryCatalog();
  const rig = await RouterRig.start({ clock, nodes, tablets });
  const router = rig.router(1);
  if (stored === undefined) rig.formedVersion = NEWEST_VERSION;
  else await load(stored, catalog, rig);
  if (roles !== undefined) {
    catalog.serve(ACCESS_SECTION, (_request, records) => putInitialAccess(records, { authentication: true, roles }));
    await catalog.change(ACCESS_SECTION, null);
  }
  const access = new AccessControl({ catalog, clock, logger: silentLogger });
  const doors = rig.routers.map((each) =>
    makeCqlDoor({
      catalog,
      router: each,
      access,
      clock,
      logger: silentLogger,
      host: '127.0.0.1',
      port: 0,
      clients_max: 100,
      deadline_ms: 5_000,
      ...options,
    }),
  );
  for (const each of doors) await each.start();
  const door = doors[0] as CqlDoor;
  const clients: WireClient[] = [];
  return {
    clock,
    catalog,
    rig,
    router,
    door,
    connect: async (user) => {
      const client = await WireClient.connect('127.0.0.1', door.port, user);
      clients.push(client);
      return client;
    },
    stop: async () => {
      for (const client of clients) client.close();
      for (const each of doors) await each.stop();
    },
  };
}

/** Runs `test` on three nodes whose thresholds the seed has shrunk. Thresholds belong to the process, so two must not run at once. */
export async function withShrunkDoor(seed: number, test: (door: TestDoor) => Promise<unknown>): Promise<void> {
  shrinkThresholds(seed);
  let door: TestDoor | undefined;
  try {
    door = await startDoor(4, undefined, 3);
    const prng = new Prng(seed);
    door.rig.isDelayed = () => prng.chance(0.4);
    new ColdRig(door.rig).atRandom(seed, 0.02);
    await test(door);
  } finally {
    await door?.stop();
    shrinkThresholds(null);
  }
}

/** Puts the Cassandra door together: schema, rows, statements, connections. */

import { isIP } from 'node:net';
import { isWildcard } from '../../base/address.ts';
import { ACCESS_SECTION } from '../../cluster/access/access-records.ts';
import { BACKUP_SECTION, isRestoring, restoringText } from '../../cluster/backup/records.ts';
import type { Catalog } from '../../cluster/catalog/catalog.ts';
import { machineView } from '../../cluster/machine-view.ts';
import { PhaseWatch } from '../common/phase-watch.ts';
import { CqlDoor, type CqlDoorOptions } from './door.ts';
import { Engine } from './planning/engine.ts';
import { SizeEstimates } from './planning/size-estimates.ts';
import { RowBackground } from './routing/background.ts';
import { RowServices } from './routing/row-services.ts';
import { CQL_SECTION } from './schema/records.ts';
import { SchemaRegistry } from './schema/schema-registry.ts';
import type { SystemContext } from './schema/system/context.ts';
import { SYSTEM_SCHEMA } from './schema/system/system-tables.ts';
import { WRITE_ORDER, writeOrderOf } from './schema/write-order.ts';
import type { Requester } from './session/engine.ts';
import { type Resolve, ResolvedNodes } from './session/resolved-nodes.ts';

export interface MakeDoorOptions
  extends Omit<CqlDoorOptions, 'schema' | 'engine' | 'rows' | 'background' | 'catchUp' | 'lease'> {
  readonly catalog: Catalog;
  /** How long a statement that has had no effect is tried again. */
  readonly deadline_ms: number;
  /** Without it, drivers do not hear of nodes that have a host name. */
  readonly resolve?: Resolve;
}

const CLUSTER_NAME = 'Folkmoot';
/** Drivers that send requests to any replica of the ring, whoever leads: they are told of one replica, the leader. */
const SHUFFLERS = /node\.js|scylla/i;

export function makeCqlDoor(options: MakeDoorOptions): CqlDoor {
  const { catalog, router, clock, access, logger, deadline_ms } = options;
  const schema = new SchemaRegistry(catalog, SYSTEM_SCHEMA);
  const rows = new RowServices({ router, clock, deadline_ms, schema, logger });
  rows.serve();
  const estimates = new SizeEstimates(rows);
  // Drivers know a node by its address, and expect one port on all: to them a machine is one node.
  const machines = { view: () => machineView(router.view()) };
  const nodes = options.resolve === undefined ? machines : new ResolvedNodes(machines, clock, options.resolve);
  const system = (requester: Requester): SystemContext => ({
    view: nodes.view(),
    schema: schema.schema,
    clusterName: CLUSTER_NAME,
    isDeparting: door.isDeparting,
    addressOf: ({ id, host }) => addressOf(host) ?? (id === machines.view().self ? requester.local : undefined),
    replication: SHUFFLERS.test(requester.driver) ? 'single' : 'asWritten',
    prepared: () => door.prepared(),
    clients: () => door.clients(),
    roles: () => access.roles.values(),
    sizeOf: (table) => estimates.sizeOf(table),
    viewBacklog: () => rows.views.backlog(),
    settings: () => [[WRITE_ORDER, writeOrderOf(catalog, router.view())]],
  });
  const phase = new PhaseWatch(catalog);
  const engine = new Engine({ router, access, catalog, phase, schema, rows, clock, logger, system, estimates });
  const background = new RowBackground(rows, catalog, logger);
  // The first node is recorded together with the first users.
  const catchUp = async (): Promise<boolean> =>
    router.view().nodes.length > 0 &&
    (await catalog.catchUp(CQL_SECTION)) &&
    (await catalog.catchUp(ACCESS_SECTION)) &&
    (await catalog.catchUp(BACKUP_SECTION));
  const door = new CqlDoor({ ...options, nodes, schema, engine, rows, background, catchUp, lease: catalog.lease });
  const admit = (): void => {
    door.restoringText = isRestoring(catalog) ? restoringText(catalog) : '';
  };
  catalog.watch(BACKUP_SECTION, admit);
  phase.watch(admit);
  admit();
  return door;
}

/** Undefined for names, and for addresses that stand for any. */
function addressOf(host: string): string | undefined {
  return isIP(host) === 0 || isWildcard(host) ? undefined : host;
}

/** Which group's servers a database is served by: the gateway's parts for each group and database, as the directory says. */

import type { Router } from '../../../cluster/view.ts';
import { GROUP_DATABASE } from '../../../postgres-rules/names.ts';
import type { Pool } from '../pool/pool.ts';
import { FIRST_GROUP, type GroupId, type PostgresServers } from '../servers.ts';
import { DatabaseGateway } from './database-gateway.ts';
import type { SharedGateway } from './gateway-context.ts';
import { GroupGateway } from './group-gateway.ts';

export class GroupRouter {
  readonly first: GroupGateway;
  readonly groups = new Map<GroupId, GroupGateway>();
  /** By the name that clients ask for. */
  readonly databases = new Map<string, DatabaseGateway>();
  readonly #door: SharedGateway;
  readonly #router: Router;
  #unwatch: () => void = () => undefined;

  constructor(door: SharedGateway, router: Router, servers: PostgresServers) {
    this.#door = door;
    this.#router = router;
    this.first = new GroupGateway(door, router, FIRST_GROUP, servers, null);
    this.groups.set(FIRST_GROUP, this.first);
  }

  get pools(): Pool[] {
    return [...this.groups.values()].flatMap(({ pools }) => [...pools.values()]);
  }

  start(): void {
    this.first.start();
    const { directory } = this.#door;
    if (directory !== null) this.#unwatch = directory.watch(() => this.update());
    this.update();
  }

  end(): void {
    this.#unwatch();
    for (const group of this.groups.values()) group.end();
  }

  /** Only for now: one that has no pool is forgotten. */
  databaseOf(name: string): DatabaseGateway {
    const known = this.databases.get(name);
    if (known !== undefined) return known;
    const [, standard = name, id] = (this.groups.size > 1 ? GROUP_DATABASE.exec(name) : null) ?? [];
    const named = Number(id) === this.#door.directory?.moving?.to ? undefined : this.groups.get(Number(id));
    if (named === this.first) return this.databaseOf(standard);
    const database = new DatabaseGateway(this.#door, named === undefined ? name : standard, named ?? this.first);
    this.databases.set(name, database);
    this.#route(name, database);
    return database;
  }

  /** After a change of the directory. */
  update(): void {
    const { directory } = this.#door;
    if (directory === null) return;
    const { all } = directory;
    for (const servers of all) {
      if (this.groups.has(servers.id)) continue;
      const group = new GroupGateway(this.#door, this.#router, servers.id, servers, this.first);
      this.groups.set(servers.id, group);
      // It may copy the roles before the first group has revoked these.
      group.revocations.adopt(this.first.revocations);
      group.start();
    }
    for (const [id, group] of this.groups) {
      if (all.some((servers) => servers.id === id)) continue;
      this.groups.delete(id);
      group.end();
    }
    for (const [name, database] of this.databases) this.#route(name, database);
  }

  #route(name: string, database: DatabaseGateway): void {
    const { directory } = this.#door;
    if (directory === null || name !== database.database) return;
    const { moving } = directory;
    const group = this.groups.get(directory.ownerOf(name));
    database.follow(group ?? database.group, group === undefined || (moving?.database === name && moving.isHeld));
    database.noteMove(moving?.database === name ? moving.to : null);
  }
}

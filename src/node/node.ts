/**
 * The public class. It only passes calls on, so that the admin port can change without changing what programs rely on.
 * One node is one process; embedding it in another program is fine, two in one process too.
 */

import type { AdminSource, FirstAccess, SqlGroupAdmin, StoreAdmin } from '../admin/admin-source.ts';
import type { ClusterStatus, HealthReport, MoveStatus } from '../admin/cluster-status.ts';
import type { Checkup } from '../admin/doctor/checkup.ts';
import type { PlannedOptions } from '../base/obstacles.ts';
import type { UserChange, UserRow } from '../cluster/access/users.ts';
import type { TryTargets } from '../cluster/standby/survey.ts';
import type { NodeId, TabletId } from '../cluster/view.ts';
import type { ConsoleService } from '../console-api/console-service.ts';
import type { SessionFilter } from '../doors/postgres/session-list.ts';
import type { MachineProcess } from './machine/supervisor-link.ts';
import type { NodeAdmin } from './node-admin.ts';
import type { NodeApi, NodeOptions } from './node-api.ts';
import { NodeLife } from './node-life.ts';

export class Node implements NodeApi {
  readonly #life: NodeLife;
  readonly #admin: NodeAdmin;
  readonly store: StoreAdmin;
  readonly console: ConsoleService;

  /** `machine` is for `folkmoot start --processes` alone. */
  constructor(options: NodeOptions, machine?: MachineProcess) {
    this.#life = new NodeLife(options, machine);
    this.#admin = this.#life.admin;
    this.store = this.#admin.store;
    this.console = this.#admin.console;
  }

  start(): Promise<void> {
    return this.#life.start();
  }

  whenListening(): Promise<void> {
    return this.#life.whenListening();
  }

  init(access?: FirstAccess): Promise<void> {
    return this.#life.init(access);
  }

  drain(): Promise<void> {
    return this.#life.drain();
  }

  stop(): Promise<void> {
    return this.#life.stop();
  }

  whenRemoved(): Promise<void> {
    return this.#life.whenRemoved();
  }

  ready(): boolean {
    return this.#life.ready();
  }

  whyNodeIsNotReady(): readonly string[] {
    return this.#life.whyNodeIsNotReady();
  }

  healthy(): HealthReport {
    return this.#life.healthy();
  }

  get leadsMetadata(): boolean {
    return this.#life.leadsMetadata;
  }

  get adminPort(): number {
    return this.#life.adminPort;
  }

  status(): ClusterStatus {
    return this.#admin.status();
  }

  checkup(): Promise<Checkup> {
    return this.#admin.checkup();
  }

  moves(): Promise<readonly MoveStatus[]> {
    return this.#admin.moves();
  }

  metricsText(): Promise<string> {
    return this.#admin.metricsText();
  }

  setDrained(isDrained: boolean): Promise<void> {
    return this.#admin.setDrained(isDrained);
  }

  nextStep(): string {
    return this.#admin.nextStep();
  }

  transfer(tablet: TabletId, node: NodeId): Promise<void> {
    return this.#admin.transfer(tablet, node);
  }

  get reshaper(): AdminSource['reshaper'] {
    return this.#admin.reshaper;
  }

  addReplica(tablet: TabletId, node: NodeId): Promise<void> {
    return this.#admin.addReplica(tablet, node);
  }

  removeReplica(tablet: TabletId, node: NodeId): Promise<void> {
    return this.#admin.removeReplica(tablet, node);
  }

  removeNode(node: NodeId, isForced?: boolean): Promise<void> {
    return this.#admin.removeNode(node, isForced);
  }

  setReplicationFactor(factor: number): Promise<void> {
    return this.#admin.setReplicationFactor(factor);
  }

  /** For `folkmoot start` alone, which knows the targets of backups. */
  offerTargets(tryTargets: TryTargets): void {
    this.#admin.survey.offer(tryTargets);
  }

  backupRequest(name: string, message: Buffer): Promise<Buffer> {
    return this.#admin.backupRequest(name, message);
  }

  users(): readonly UserRow[] {
    return this.#admin.users();
  }

  changeUser(change: UserChange): Promise<void> {
    return this.#admin.changeUser(change);
  }

  postgresPools(): readonly object[] {
    return this.#admin.postgresPools();
  }

  postgresSessions(): Promise<readonly object[]> {
    return this.#admin.postgresSessions();
  }

  postgresTerminate(filter: SessionFilter): Promise<readonly object[]> {
    return this.#admin.postgresTerminate(filter);
  }

  postgresGroup(group?: number): SqlGroupAdmin {
    return this.#admin.postgresGroup(group);
  }

  /** This method and the next four act on the first group. */
  postgresSwitchover(target: NodeId, options?: PlannedOptions): Promise<NodeId> {
    return this.postgresGroup().switchover(target, options);
  }

  postgresUpgrade(version: number, options?: PlannedOptions): Promise<number> {
    return this.postgresGroup().upgrade(version, options);
  }

  postgresReinit(node: NodeId): Promise<void> {
    return this.postgresGroup().reinit(node);
  }

  postgresSet(name: string, value: string | null): Promise<readonly string[]> {
    return this.postgresGroup().set(name, value);
  }

  postgresOverride(epoch: number): Promise<void> {
    return this.postgresGroup().override(epoch);
  }

  get postgresGroups(): AdminSource['postgresGroups'] {
    return this.#admin.postgresGroups;
  }

  setDiskFull(isFull: boolean): void {
    this.#admin.setDiskFull(isFull);
  }

  slowDisk(delay_ms: number): void {
    this.#admin.slowDisk(delay_ms);
  }

  dropPackets(share: number): void {
    this.#admin.dropPackets(share);
  }

  shiftClock(by_ms: number): void {
    this.#admin.shiftClock(by_ms);
  }

  block(nodes: readonly NodeId[], deafTo: readonly NodeId[]): void {
    this.#admin.block(nodes, deafTo);
  }
}

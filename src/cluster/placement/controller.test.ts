import { beforeEach, expect, it } from 'vitest';
import { silentLogger } from '../../base/log.ts';
import { Rig } from '../../tablet/host-rig.test-support.ts';
import { nodeOf, replicaId } from '../../tablet/replica-id.ts';
import type { Tablet } from '../../tablet/tablet.ts';
import { MetadataGroup } from '../metadata/group.ts';
import { METADATA_RANGE, METADATA_TABLET, type NodeRecord, putCluster, putNode } from '../metadata/metadata.ts';
import { MetadataController } from './controller.ts';

const PORTS = { redis: 1, redisSingle: 2, cql: 5, postgres: 0, postgresRead: 0, admin: 3, peer: 4 };

/** A metadata group on real replicas, and the controller of whoever leads it. */
class Council {
  readonly rig: Rig;
  readonly #groups: MetadataGroup[];
  readonly #controllers: MetadataController[];

  constructor(nodes: number) {
    this.rig = new Rig(nodes, { rangesOf: () => [METADATA_RANGE] });
    this.#groups = this.rig.stations.map(
      (station) =>
        new MetadataGroup(
          () => (station.isUp ? station.host : null),
          () => undefined,
        ),
    );
    this.#controllers = this.#groups.map(
      (group) => new MetadataController(group, silentLogger, (node) => !this.alive(node)),
    );
  }

  replica(node: number): Tablet | undefined {
    const station = this.rig.station(node);
    return station.isUp ? station.host.get(METADATA_TABLET) : undefined;
  }

  get leader(): number {
    return this.rig.stations.find(({ node }) => this.replica(node)?.serving)?.node ?? 0;
  }

  group(node: number): MetadataGroup {
    return this.#groups[node - 1] as MetadataGroup;
  }

  readonly alive = (node: number): boolean => this.rig.station(node).isUp;

  async found(first = this.rig.stations.length): Promise<void> {
    const founders = this.rig.stations.slice(0, first).map(({ node }) => replicaId(node, 1));
    for (const station of this.rig.stations) {
      await this.rig.start(station);
      const replica = replicaId(station.node, 1);
      const created = station.host.create([
        { id: METADATA_TABLET, replica, founders: founders.includes(replica) ? founders : null },
      ]);
      await this.rig.until(() => this.replica(station.node) !== undefined);
      await created;
    }
    await this.rig.until(() => this.leader !== 0);
    await this.write((transaction) => {
      putCluster(transaction, {
        clusterId: 'c',
        initialNodes: 99,
        initialMembers: [],
        replicationFactor: 3,
        tabletCount: 1,
        nextNode: 99,
        nextTablet: 2,
      });
      for (const { node: id } of this.rig.stations) {
        putNode(transaction, { id, redisId: '', name: `n${id}`, host: '', zone: '', ports: PORTS, token: `${id}` });
      }
    });
  }

  async write(change: Parameters<MetadataGroup['write']>[0]): Promise<void> {
    let done = false;
    const written = this.group(this.leader)
      .write(change)
      .finally(() => {
        done = true;
      });
    // Looked at below, after the time that it takes has passed.
    written.catch(() => undefined);
    await this.rig.until(() => done);
    await written;
  }

  remove(node: number): Promise<void> {
    return this.write((transaction, { nodes }) =>
      putNode(transaction, { ...(nodes.get(node) as NodeRecord), leaving: true }),
    );
  }

  /** The directors work until the condition holds. */
  async until(condition: () => boolean): Promise<void> {
    await this.rig.until(() => {
      if (condition()) return true;
      for (const { node } of this.rig.stations) {
        const replica = this.replica(node);
        if (replica === undefined) continue;
        this.group(node).refresh();
        this.#controllers[node - 1]?.step(replica, this.alive);
      }
      return condition();
    });
  }

  isListed(node: number): boolean {
    const { leader } = this;
    if (leader === 0) return true;
    this.group(leader).refresh();
    return this.group(leader).state.nodes.has(node);
  }
}

let council: Council;

beforeEach(() => {
  council = new Council(2);
});

it('takes a node off the list when the metadata group works without it', async () => {
  await council.found();
  const gone = council.leader === 1 ? 2 : 1;
  await council.remove(gone);
  await council.until(() => !council.isListed(gone));
  council.rig.crash(gone);
  await council.write((transaction, { cluster }) => cluster && putCluster(transaction, { ...cluster, nextNode: 100 }));
  await council.until(() => council.replica(council.leader)?.confState.learners.length === 0);
});

it('removes the leader of the metadata group, and two nodes at once', async () => {
  council = new Council(4);
  await council.found();
  const first = council.leader;
  const second = (first % 4) + 1;
  await council.remove(first);
  await council.remove(second);
  await council.until(() => !council.isListed(first) && !council.isListed(second));
  council.rig.crash(first);
  council.rig.crash(second);
  await council.rig.until(() => council.leader !== 0);
  await council.write((transaction, { cluster }) => cluster && putCluster(transaction, { ...cluster, nextNode: 100 }));
});

it('goes from one voter to three without a time when either death stops it', async () => {
  council = new Council(3);
  await council.found(1);
  const sizes = new Set<number>();
  await council.until(() => {
    const { voters, votersOutgoing } = council.replica(1)?.confState ?? { voters: [], votersOutgoing: [] };
    if (votersOutgoing.length === 0) sizes.add(voters.length);
    return sizes.has(3);
  });
  expect([...sizes]).toEqual([1, 3]);
});

it('passes the vote of a node that is gone to one that has none', async () => {
  council = new Council(4);
  await council.found(3);
  const voters = () => council.replica(council.leader)?.confState.voters.map(nodeOf) ?? [];
  await council.until(() => council.replica(4)?.confState.learners.length === 1);
  const gone = (council.leader % 3) + 1;
  council.rig.crash(gone);
  await council.until(() => voters().includes(4) && !voters().includes(gone));
  expect(voters()).toHaveLength(3);
});

it("moves votes until no zone has a majority, the leader's too", async () => {
  council = new Council(5);
  await council.found();
  const zoneOf = (node: number): string => (node === 5 ? 'c' : node === 4 ? 'b' : 'a');
  await council.write((transaction, { nodes }) => {
    for (const node of nodes.values()) putNode(transaction, { ...node, zone: zoneOf(node.id) });
  });
  const zones = () => council.leader && council.replica(council.leader)?.confState.voters.map(nodeOf).map(zoneOf);
  await council.until(() => String(zones()) === 'a,b,c');
  expect(council.replica(council.leader)?.confState.voters).toHaveLength(3);
});

it('takes the only vote from a further process, which a recovery may leave with it', async () => {
  council = new Council(3);
  await council.found(1);
  await council.write((transaction, { nodes }) => {
    putNode(transaction, { ...(nodes.get(1) as NodeRecord), sibling: { machine: 2, number: 2 } });
  });
  const members = () => (council.leader > 1 ? council.replica(council.leader)?.confState : undefined);
  await council.until(() => String(members()?.learners.map(nodeOf)) === '1');
  expect(members()?.voters.map(nodeOf)).toEqual([2, 3]);
});

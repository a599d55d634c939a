/**
 * Streams from primaries to standbys. A standby reports what it has flushed as soon as it is connected, whatever that is; what is under
 * way when it leaves still arrives.
 */

import { hasNode, learnersOf, voterName } from '../group-record.ts';
import { CUTTING } from '../next-step.ts';
import { readerLimit } from '../standbys/reader-limit.ts';
import type { BrokenRules } from './broken-rules.test-support.ts';
import type { ModelClock } from './model-clock.test-support.ts';
import type { Oracles } from './oracles.test-support.ts';
import type { SimMetadata } from './sim-metadata.test-support.ts';
import type { SimNetwork } from './sim-network.test-support.ts';
import type { SimNode } from './sim-node.test-support.ts';
import type { Entry, SimServer } from './sim-server.test-support.ts';

export interface SimReplicationOptions {
  readonly clock: ModelClock;
  readonly network: SimNetwork;
  readonly metadata: SimMetadata;
  readonly oracles: Oracles;
  readonly rules: BrokenRules;
  readonly nodes: readonly SimNode[];
}

export class SimReplication {
  readonly #options: SimReplicationOptions;

  constructor(options: SimReplicationOptions) {
    this.#options = options;
  }

  disconnect(node: SimNode): void {
    const { clock } = this.#options;
    const { upstream, replica } = node;
    node.upstream = null;
    node.replica = null;
    if (upstream !== null && replica !== null)
      clock.after(clock.between(0, 40), () => upstream.server.replicas.delete(replica));
  }

  /** Runs on the node of the standby. */
  replicate(node: SimNode): void {
    const { network, metadata, nodes } = this.#options;
    const { server } = node;
    const record = metadata.recordOf(node);
    const primary = nodes[record.primary - 1];
    const isWanted = server.is === 'standby' && server.follows !== '' && server.follows !== CUTTING;
    if (node.upstream !== null && (!isWanted || node.upstream !== primary)) this.disconnect(node);
    if (!isWanted || primary === undefined || primary === node || !network.reaches(node, primary)) {
      this.disconnect(node);
      return;
    }
    if (primary.server.is !== 'primary' || primary.sickness === 'stalled' || node.sickness === 'stalled') {
      this.disconnect(node);
      return;
    }
    if (node.upstream === null) this.#connect(node, primary);
    node.isRefused = !primary.server.isFollowedBy(server) || !isBeginning(server.log, primary.server.log);
    const { epoch } = record;
    if (server.isConsistent && server.follows === voterName(node.id, epoch)) {
      node.known = { epoch, replayed: server.replayed };
    }
    if (!node.isRefused) this.#send(primary, node);
  }

  /** A primary that is shut down cleanly sends all that it has, to those that can still take it. */
  sendRest(primary: SimNode): void {
    const { clock, nodes } = this.#options;
    const source = primary.server;
    for (const node of nodes) {
      const { server, upstream } = node;
      if (upstream !== primary || !isBeginning(server.log, source.log) || clock.chance(0.5)) continue;
      this.#receive(server, source, source.log.slice(server.log.length, this.#limitFor(primary, node)));
    }
  }

  /** As its primary's node reports it. */
  isReadable(node: SimNode): boolean {
    const { upstream, server } = node;
    if (upstream === null || node.isRefused || !server.isConsistent || !this.#isGated(upstream, node)) return false;
    return this.#options.rules.has('reads-a-fresh-copy') || server.log.length <= this.#limitFor(upstream, node);
  }

  #isGated(primary: SimNode, { id }: SimNode): boolean {
    const record = this.#options.metadata.recordOf(primary);
    return !hasNode([...record.voters, ...learnersOf(record)], id);
  }

  #limitFor(primary: SimNode, node: SimNode): number {
    const { metadata, rules } = this.#options;
    if (!this.#isGated(primary, node) || rules.has('sends-readers-everything')) return Number.POSITIVE_INFINITY;
    const standbys = [...primary.server.replicas].map(({ name, flushed }) => ({ name, flushed: BigInt(flushed) }));
    return Number(readerLimit(metadata.recordOf(primary), standbys) ?? Number.POSITIVE_INFINITY);
  }

  #connect(node: SimNode, primary: SimNode): void {
    const { server } = node;
    node.upstream = primary;
    if (!isBeginning(server.log, primary.server.log)) this.#options.oracles.checkDiverged(node, primary.server);
    // As PostgreSQL does: what it has flushed, before anybody has compared histories.
    node.replica = { name: this.#options.rules.named(server.follows), flushed: server.log.length };
    primary.server.replicas.add(node.replica);
    primary.server.acknowledge();
  }

  #send(primary: SimNode, node: SimNode): void {
    const { clock } = this.#options;
    const { server, life } = node;
    const source = primary.server;
    const from = server.log.length;
    const entries = source.log.slice(from, Math.min(from + clock.between(1, 20), this.#limitFor(primary, node)));
    const { replica } = node;
    clock.after(clock.between(1, 30), () => {
      if (node.life !== life || node.upstream !== primary || server.log.length !== from) return;
      if (server.is !== 'standby' || !isBeginning(server.log, source.log)) return;
      this.#receive(server, source, entries);
      const flushed = server.log.length;
      clock.after(clock.between(1, 30), () => {
        if (replica === null || !source.replicas.has(replica)) return;
        replica.flushed = Math.max(replica.flushed, flushed);
        source.acknowledge();
      });
    });
  }

  #receive(server: SimServer, source: SimServer, entries: readonly Entry[]): void {
    server.log.push(...entries);
    server.timelines = source.timelines;
    server.replayed = this.#options.clock.between(server.replayed, server.log.length);
  }
}

function isBeginning(short: readonly Entry[], long: readonly Entry[]): boolean {
  if (short.length > long.length) return false;
  const last = short.length - 1;
  // Entries are the same objects everywhere, and each has one predecessor.
  return last < 0 || short[last] === long[last];
}

/** Puts together what finds sick nodes, and what ends their support so that others are elected. */

import { NodeHealth, type NodeHealthOptions } from '../health/node-health.ts';
import type { Metadata } from '../metadata/metadata.ts';
import type { StreamWatch } from '../routing/stream-watch.ts';
import type { Transport } from '../transport/transport.ts';
import type { NodeId } from '../view.ts';
import { LossyLeaders } from './lossy-leaders.ts';
import { QuorumNeeds } from './quorum-needs.ts';
import type { RebuildOptions } from './rebuild.ts';
import { Vacancies } from './vacancies.ts';

/** More than a jumbo frame. */
const PROBE_BYTES = 10_000;

export interface HealthOptions extends Omit<NodeHealthOptions, 'nameOf' | 'isConnected' | 'probe'> {
  readonly transport: Pick<Transport, 'connected' | 'triedPlace'>;
  readonly streams: StreamWatch;
  readonly metadata: () => Metadata;
  readonly isAlive: (node: NodeId) => boolean;
  readonly ask: RebuildOptions['ask'];
}

export interface HealthParts {
  readonly health: NodeHealth;
  readonly needs: QuorumNeeds;
  readonly vacancies: Vacancies;
  readonly lossyLeaders: LossyLeaders;
}

export function makeHealth({ transport, streams, metadata, isAlive, ask, ...options }: HealthOptions): HealthParts {
  const health = new NodeHealth({
    ...options,
    nameOf: (node) => metadata().nodes.get(node)?.name ?? `node ${node}`,
    isConnected: (node) => transport.connected(node),
    probe: async (node) => {
      const place = transport.triedPlace(node);
      return place !== undefined && (await ask(place, { type: 'hello', padding: ' '.repeat(PROBE_BYTES) })) !== null;
    },
  });
  const needs = new QuorumNeeds(metadata, (node) => isAlive(node) && health.sicknessOf(node) === '');
  const vacancies = new Vacancies(
    () => health.isIsolated || (health.hasBadNetwork && !needs.isNeeded(options.self())),
    () => streams.mute(),
  );
  return { health, needs, vacancies, lossyLeaders: new LossyLeaders({ health, needs, streams }) };
}

/** Puts together what moves, splits and merges tablets by itself, and the survey of sizes that it goes by. */
import type { LocalNode } from '../membership/local-node.ts';
import type { MetadataGroup } from '../metadata/group.ts';
import { BALANCE_AFTER_MS, Balancer, HEAL_AFTER_MS, type NodeState } from '../placement/balancer.ts';
import { RESERVE_BYTES } from '../placement/loads.ts';
import { SizeSurvey } from '../replicas/size-survey.ts';
import type { Routing } from '../routing/routing.ts';
import type { Rpc } from '../transport/rpc.ts';
import type { NodeId } from '../view.ts';
import { MERGE_AFTER_MS, SPLIT_BYTES } from './policy.ts';
import { Reshaper } from './reshaper.ts';
import { SourceLeaders } from './source-leaders.ts';

export interface PlanningParts {
  readonly sizes: SizeSurvey;
  readonly balancer: Balancer;
  readonly reshaper: Reshaper;
  readonly sources: SourceLeaders;
}

export function makePlanning(node: LocalNode, rpc: Rpc, group: MetadataGroup, routing: Routing): PlanningParts {
  const { options } = node;
  const { clock, logger } = options;
  const { leaders, isAlive, isFull } = routing;
  const local = { clock, rpc, host: () => node.host, metadata: () => group.state };
  const stateOf = (peer: NodeId): NodeState => {
    if (!isAlive(peer)) return 'dead';
    if (isFull(peer)) return 'full';
    return routing.isDrained(peer) ? 'drained' : 'fit';
  };
  const sizes = new SizeSurvey({
    ...local,
    store: () => node.storage?.store,
    load: routing.slots.load,
    livingNodes: () => [...group.state.nodes.keys()].filter(isAlive),
  });
  const balancer = new Balancer({
    clock,
    logger,
    metadata: group,
    stateOf,
    survey: () => sizes.ask(),
    isChanging: (tablet) => reshaper.isChanging(tablet),
    after_ms: options.balanceAfter_ms ?? BALANCE_AFTER_MS,
    healAfter_ms: options.healAfter_ms ?? HEAL_AFTER_MS,
    reserve_bytes: options.reserve_bytes ?? RESERVE_BYTES,
  });
  const reshaper: Reshaper = new Reshaper({
    clock,
    logger,
    rpc,
    leaders,
    metadata: group,
    balancer,
    isAlive,
    isFull,
    isStopped: () => node.isStopped,
    mayDivide: () => routing.slots.standby === null,
    splitBytes: options.splitBytes ?? SPLIT_BYTES,
    mergeAfter_ms: options.mergeAfter_ms ?? MERGE_AFTER_MS,
  });
  return { sizes, balancer, reshaper, sources: new SourceLeaders(local) };
}

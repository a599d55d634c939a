/** Why tablets wait for replicas, and the metadata for a voter, in words for operators. */

import { listed } from '../../base/listed.ts';
import { abridged } from '../machines.ts';
import type { Metadata } from '../metadata/metadata.ts';
import type { NodeId, TabletId } from '../view.ts';
import type { Wait } from './draft.ts';

export interface ExplainedWait {
  readonly cause: Wait['cause'];
  readonly tablets: readonly TabletId[];
  readonly metadata?: true;
  readonly nodes: readonly NodeId[];
  readonly problem: string;
  readonly cure: string;
}

const START_OR_REMOVE = 'Start or remove the nodes that are down, or add a node.';

const WORDS: Record<Wait['cause'], (tablets: string, nodes: string) => Pick<ExplainedWait, 'problem' | 'cure'>> = {
  'no-room': (tablets, nodes) => ({
    problem: `${tablets} a new replica, for which there is no room on ${nodes}`,
    cure: 'Delete data, add disk space, or add a node.',
  }),
  down: (tablets, nodes) => ({
    problem: `${tablets} a new replica on a node that does not answer: ${nodes}`,
    cure: START_OR_REMOVE,
  }),
  'many-down': (tablets, nodes) => ({
    problem: `${tablets} the replicas of ${nodes} replaced, but healing pauses while a third of the nodes is down`,
    cure: 'Start the nodes that are down, or remove those that are lost for good.',
  }),
};

/** `nodes`: of `awaitedHeirs`. */
export function explainVoterWait(state: Metadata, nodes: readonly NodeId[]): ExplainedWait[] {
  if (nodes.length === 0) return [];
  const problem = `the metadata needs a voter on a node that does not answer: ${namesOf(state, nodes)}`;
  return [{ cause: 'down', tablets: [], metadata: true, nodes, problem, cure: START_OR_REMOVE }];
}

/** One for each cause. */
export function explainWaits(state: Metadata, waits: readonly Wait[]): ExplainedWait[] {
  return [...new Set(waits.map(({ cause }) => cause))].map((cause) => {
    const alike = waits.filter((wait) => wait.cause === cause);
    const tablets = alike.map(({ tablet }) => tablet);
    const nodes = [...new Set(alike.flatMap((wait) => wait.nodes))].sort((a, b) => a - b);
    const subject = tablets.length === 1 ? `tablet ${tablets[0]} needs` : `${tablets.length} tablets need`;
    return { cause, tablets, nodes, ...WORDS[cause](subject, namesOf(state, nodes)) };
  });
}

function namesOf(state: Metadata, nodes: readonly NodeId[]): string {
  return listed(abridged(nodes.map((id) => state.nodes.get(id) ?? { id, name: String(id) })).map(({ name }) => name));
}

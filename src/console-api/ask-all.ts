/** One question to every node. It needs no quorum, and says who has not answered. */
import type { Cluster } from '../cluster/cluster.ts';
import type { Procedure } from '../cluster/transport/rpc.ts';
import type { NodeId } from '../cluster/view.ts';

export interface Answers<Result> {
  readonly answers: readonly { readonly node: NodeId; readonly name: string; readonly result: Result }[];
  /** Names of the nodes that are dead, slow, or of a release without the console. */
  readonly missing: readonly string[];
}

export async function askAll<Argument, Result>(
  cluster: Cluster,
  procedure: Procedure<Argument, Result>,
  argument: Argument,
  timeout_ms: number,
): Promise<Answers<Result>> {
  const { nodes } = cluster.view();
  const results = await Promise.all(
    nodes.map(({ id, alive }) => (alive ? cluster.rpc.call(id, procedure, argument, timeout_ms) : null)),
  );
  return {
    answers: nodes.flatMap(({ id, name }, index) => {
      const result = results[index] ?? null;
      return result === null ? [] : [{ node: id, name, result }];
    }),
    missing: nodes.filter((_, index) => results[index] === null).map(({ name }) => name),
  };
}

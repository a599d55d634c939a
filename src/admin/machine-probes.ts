/** The probes of a machine with several processes. Its first process answers them, and asks the others each time. */
import type { AdminSource } from './admin-source.ts';

/** Empty on a machine with one process. */
export async function siblingProblems(source: AdminSource, kind: 'notReady' | 'unhealthy'): Promise<string[]> {
  return ((await source.probeSiblings?.()) ?? []).flatMap((probe) => probe[kind]);
}

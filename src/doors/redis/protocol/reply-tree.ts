/** Writes a nested reply that is given as plain values: for commands that report, where speed does not matter. */
import type { ReplyWriter } from './reply-writer.ts';

/** Objects become maps, and undefined becomes null. */
export type ReplyTree = string | number | bigint | undefined | ReplyTree[] | { readonly [name: string]: ReplyTree };

export function writeTree(reply: ReplyWriter, tree: ReplyTree): void {
  if (tree === undefined) reply.null();
  else if (typeof tree === 'string') reply.text(tree);
  else if (typeof tree === 'number') reply.integer(tree);
  else if (typeof tree === 'bigint') reply.bigInteger(tree);
  else if (Array.isArray(tree)) {
    reply.array(tree.length);
    for (const child of tree) writeTree(reply, child);
  } else {
    reply.map(Object.keys(tree).length);
    for (const child of Object.entries(tree).flat()) writeTree(reply, child);
  }
}

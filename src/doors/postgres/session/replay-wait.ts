/**
 * On the read port, for a session that has its connection already: a statement waits until that standby has replayed all that was
 * acknowledged before the statement arrived. What arrived together waits once.
 *
 * A transaction's own locks can stop the replay. So its end never waits, and neither does a statement that takes no new snapshot.
 */
import type { NodeId } from '../../../cluster/view.ts';
import type { CausalReads } from '../pool/causal-reads.ts';
import { Client } from '../protocol/codes.ts';
import type { FrameReader } from '../protocol/frame-reader.ts';
import { type SnapshotUse, snapshotUseOf } from '../sql/transaction-control.ts';

const HEADER_BYTES = 5;
/** Past it, the statements of a transaction always wait. */
const NAMES_MAX = 256;

export class ReplayWait {
  /** The server has replayed enough for so many of the client's chunks. */
  freshChunks = 0;
  /** Null while it does not wait. */
  #pending: object | null = null;
  #hasOneSnapshot = false;
  /** Prepared statements that do something else than read. */
  readonly #uses = new Map<string, SnapshotUse>();

  get isWaiting(): boolean {
    return this.#pending !== null;
  }

  /** Whether the reader's message has to wait. If not, it is taken for sent. `isFresh`: its server has replayed enough. */
  holds(message: FrameReader, isFresh: boolean): boolean {
    const use = this.#useOf(message);
    if (use === 'ends' || use === 'unfixes') this.#hasOneSnapshot = false;
    if (use === 'ends' || use === 'none' || this.#hasOneSnapshot) return false;
    if (!isFresh) return true;
    this.#hasOneSnapshot = use === 'fixes' && message.type !== Client.parse && this.#uses.size < NAMES_MAX;
    return false;
  }

  /** `chunks`: how many have arrived. `done` is as for `CausalReads.choose`, and is not called after `end`. */
  begin(reads: CausalReads, node: NodeId, chunks: number, done: (node: NodeId) => void): void {
    const pending = (chosen: NodeId): void => {
      if (this.#pending !== pending) return;
      this.#pending = null;
      if (chosen === node) this.freshChunks = chunks;
      done(chosen);
    };
    this.#pending = pending;
    reads.choose(pending, node, true);
  }

  /** The transaction has ended, so the next statement may go to another server. */
  end(): void {
    this.#pending = null;
    this.#hasOneSnapshot = false;
  }

  #useOf({ type, chunk, start, end, rest }: FrameReader): SnapshotUse {
    if (type === Client.functionCall) return 'reads';
    if (type === Client.query)
      return rest > 0 ? 'unfixes' : snapshotUseOf(chunk.latin1Slice(start + HEADER_BYTES, end - 1));
    if (type !== Client.parse && type !== Client.bind) return 'none';
    if (type === Client.bind && this.#uses.size === 0) return 'reads';
    // A Parse has a name and a text, and a Bind the names of its portal and its statement.
    const firstEnd = chunk.indexOf(0, start + HEADER_BYTES);
    const secondEnd = chunk.indexOf(0, firstEnd + 1);
    if (firstEnd < 0) return 'reads';
    const second = chunk.latin1Slice(firstEnd + 1, secondEnd < 0 ? chunk.length : secondEnd);
    if (type === Client.bind) return this.#uses.get(second) ?? 'reads';
    const name = chunk.latin1Slice(start + HEADER_BYTES, firstEnd);
    const use = snapshotUseOf(second);
    if (this.#uses.size >= NAMES_MAX) {
      if (this.#uses.has(name)) this.#uses.set(name, use);
    } else if (use === 'reads') this.#uses.delete(name);
    else this.#uses.set(name, use);
    return use;
  }
}

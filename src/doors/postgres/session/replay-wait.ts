/**
 * On the read port, for a session that has its connection already: a statement waits until that standby has replayed all that was
 * acknowledged before the statement arrived. What arrived together waits once.
 *
 * A transaction's own locks can stop the replay, and its statement then fails. So nothing waits that takes no new snapshot.
 */
import type { NodeId } from '../../../cluster/view.ts';
import type { CausalReads } from '../pool/causal-reads.ts';
import type { ServerConnection } from '../pool/server-connection.ts';
import { Client, Status } from '../protocol/codes.ts';
import type { FrameReader } from '../protocol/frame-reader.ts';
import { READS, type SnapshotUse, snapshotUsesOf, UNKNOWN } from '../sql/transaction-control.ts';
import type { SessionSettings } from './settings.ts';

const HEADER_BYTES = 5;
const STATEMENT = 0x53; // S
/** Past either, a prepared statement is not remembered. */
const NAMES_MAX = 1_000;
const NAME_CHARS_MAX = 256;
const NOTHING: readonly SnapshotUse[] = [];

/** Of a transaction: one for each statement, one that is still to be taken, or one that it has. */
type Snapshot = 'each' | 'first' | 'taken';

export class ReplayWait {
  /** The server has replayed enough for so many of the client's chunks. */
  freshChunks = 0;
  /** Null while it does not wait. */
  #pending: object | null = null;
  #snapshot: Snapshot = 'each';
  /** Prepared statements other than queries, and what all others are taken for. */
  readonly #uses = new Map<string, readonly SnapshotUse[]>();
  #otherUses = READS;

  get isWaiting(): boolean {
    return this.#pending !== null;
  }

  /** Whether the reader's message has to wait. If not, it is taken for sent. `isFresh`: its server has replayed enough. */
  holds(message: FrameReader, isFresh: boolean, settings: SessionSettings | null): boolean {
    let snapshot = this.#snapshot;
    for (const use of this.#usesOf(message)) {
      if (use === 'resets') snapshot = 'each';
      else if (snapshot === 'taken') continue;
      else if (use === 'repeatable' || (use === 'begins' && isRepeatable(settings))) snapshot = 'first';
      else if (!isFresh && (use === 'reads' || use === 'other')) return true;
      else if (use === 'reads' && snapshot === 'first') snapshot = 'taken';
    }
    if (message.type !== Client.parse) this.#snapshot = snapshot;
    return false;
  }

  /** `chunks`: how many have arrived. `done` is as for `CausalReads.choose`, and is not called after `end`. */
  begin(
    reads: CausalReads,
    { node, processId, status, isUnsynced }: ServerConnection,
    chunks: number,
    done: (node: NodeId) => void,
  ): void {
    const pending = (chosen: NodeId): void => {
      if (this.#pending !== pending) return;
      this.#pending = null;
      if (chosen === node) this.freshChunks = chunks;
      done(chosen);
    };
    this.#pending = pending;
    // Outside a transaction block, locks end with the request that has taken them, unless its Sync is behind the wait.
    reads.choose(pending, node, true, status === Status.idle && !isUnsynced ? 0 : processId);
  }

  /** The transaction has ended, so the next statement may go to another server; or it is about to fail. */
  end(): void {
    this.#pending = null;
    this.#snapshot = 'each';
  }

  #usesOf({ type, chunk, start, end, rest }: FrameReader): readonly SnapshotUse[] {
    const body = start + HEADER_BYTES;
    if (type === Client.query) return rest > 0 ? UNKNOWN : snapshotUsesOf(chunk.toString('latin1', body, end - 1));
    if (type === Client.functionCall) return READS;
    if (type === Client.close && chunk[body] === STATEMENT)
      this.#uses.delete(chunk.toString('latin1', body + 1, end - 1));
    if (type !== Client.parse && type !== Client.bind) return NOTHING;
    if (type === Client.bind && this.#uses.size === 0) return this.#otherUses;
    // A Parse has a name and a text, and a Bind the names of its portal and its statement.
    const firstEnd = chunk.indexOf(0, body);
    const secondEnd = chunk.indexOf(0, firstEnd + 1);
    const second = chunk.toString('latin1', firstEnd + 1, secondEnd < 0 ? end : secondEnd);
    if (type === Client.bind) return this.#uses.get(second) ?? this.#otherUses;
    const uses = snapshotUsesOf(second);
    this.#remember(chunk.toString('latin1', body, firstEnd), uses);
    return uses;
  }

  #remember(name: string, uses: readonly SnapshotUse[]): void {
    this.#uses.delete(name);
    if (uses === this.#otherUses) return;
    if (name === '' || (this.#uses.size < NAMES_MAX && name.length <= NAME_CHARS_MAX)) this.#uses.set(name, uses);
    else this.#otherUses = UNKNOWN;
  }
}

function isRepeatable(settings: SessionSettings | null): boolean {
  return /^(?:repeatable|serializable)/i.test(settings?.get('default_transaction_isolation') ?? '');
}

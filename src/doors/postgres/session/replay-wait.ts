/**
 * On the read port, for a session that has its connection already: a statement waits until that standby has replayed all that was
 * acknowledged before the statement arrived. What arrived together waits once.
 *
 * A transaction's own locks can stop the replay, and its statement then fails. So nothing waits that takes no new snapshot,
 * and a statement that has waited at its Parse, which takes its locks, does not fail at its Bind.
 */
import type { NodeId } from '../../../cluster/view.ts';
import { BLOCKS_REPLAY, type CausalReads } from '../pool/causal-reads.ts';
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
  /** The name of the statement that was parsed since the last Execute or Sync; null for none. */
  #parsed: string | null = null;
  /** That statement has waited as long as it can. */
  #isParsedFresh = false;
  #snapshot: Snapshot = 'each';
  /** Prepared statements other than queries, and what all others are taken for. */
  readonly #uses = new Map<string, readonly SnapshotUse[]>();
  #otherUses = READS;

  /** Whether the reader's message has to wait. If not, it is taken for sent. `isFresh`: its server has replayed enough. */
  holds(message: FrameReader, isFresh: boolean, settings: SessionSettings | null): boolean {
    const { type } = message;
    const mayRead = isFresh || (this.#isParsedFresh && this.#bindsParsed(message));
    if (type === Client.execute || type === Client.sync || type === Client.query) this.#parsed = null;
    let snapshot = this.#snapshot;
    for (const use of this.#usesOf(message)) {
      if (use === 'resets') snapshot = 'each';
      else if (snapshot === 'taken') continue;
      else if (use === 'repeatable' || (use === 'begins' && isRepeatable(settings))) snapshot = 'first';
      else if (!mayRead && (use === 'reads' || use === 'other')) return true;
      else if (use === 'reads' && snapshot === 'first') snapshot = 'taken';
    }
    if (type !== Client.parse) this.#snapshot = snapshot;
    return false;
  }

  /** For a message that is held. `done` is as for `CausalReads.choose`, and is called only while `isWanted` says so. */
  begin(
    reads: CausalReads,
    { node, processId, pipeline }: ServerConnection,
    message: FrameReader,
    chunksArrived: number,
    isWanted: () => boolean,
    done: (node: NodeId) => void,
  ): void {
    const bindsParsed = this.#bindsParsed(message);
    const answered = (chosen: NodeId): void => {
      if (!isWanted()) return;
      if (chosen === node) this.freshChunks = chunksArrived;
      this.#isParsedFresh = bindsParsed && chosen === BLOCKS_REPLAY;
      done(this.#isParsedFresh ? node : chosen);
    };
    // Outside a transaction block, locks end with the request that has taken them, unless its Sync is behind the wait.
    reads.choose(answered, node, true, pipeline.status === Status.idle && !pipeline.isUnsynced ? 0 : processId);
  }

  /** The transaction has ended, so the next statement may go to another server; or it is about to fail. */
  end(): void {
    this.#snapshot = 'each';
  }

  #bindsParsed({ type, chunk, start }: FrameReader): boolean {
    if (type !== Client.bind || this.#parsed === null) return false;
    const name = chunk.indexOf(0, start + HEADER_BYTES) + 1;
    return chunk.toString('latin1', name, chunk.indexOf(0, name)) === this.#parsed;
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
    this.#parsed = chunk.toString('latin1', body, firstEnd);
    // A named one may be kept for later, as by asyncpg's `prepare`, so it waits again as far as its own locks allow.
    this.#isParsedFresh = this.#parsed === '';
    this.#remember(this.#parsed, uses);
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

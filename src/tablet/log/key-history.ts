/** Tells from the log in memory whether a key has been written since some entry. */
import type { Raft } from '../../raft/raft.ts';
import { EntryType, type LogIndex, type Term } from '../../raft/types.ts';
import type { ByteKey } from '../../storage/ordered-store.ts';
import type { Overlay } from '../../storage/overlay/overlay.ts';
import { mayChange } from '../../storage/write-batch.ts';
import type { LongWork } from '../long-work.ts';
import type { History } from '../operation.ts';

/** A search takes a few milliseconds at most. An EXEC may search for many keys, so each entry is a step of long work. */
const ENTRIES_MAX = 16_384;
const BYTES_MAX = 16 * 1_048_576;

type Log = Pick<Raft, 'firstIndex' | 'appliedIndex' | 'termAt' | 'entryAt'>;

export function historyOf(log: Log, overlay: Pick<Overlay, 'isInFlight'>, work: LongWork): History {
  return {
    get index() {
      return log.appliedIndex;
    },
    isUnwrittenSince: (key, index, term) => !overlay.isInFlight(key) && isUnwrittenSince(log, work, key, index, term),
  };
}

/** True if the entry of `term` at `index` is in this log, and no applied entry behind it has written the key. False where that is not known. */
function isUnwrittenSince(log: Log, work: LongWork, key: ByteKey, index: LogIndex, term: Term): boolean {
  const last = log.appliedIndex;
  if (!(index >= log.firstIndex - 1 && index <= last && last - index <= ENTRIES_MAX) || log.termAt(index) !== term)
    return false;
  for (let at = index + 1, bytes = 0; at <= last; at += 1) {
    const { type, data } = log.entryAt(at);
    work.step(data);
    bytes += data.length;
    if (bytes > BYTES_MAX || (type === EntryType.normal && data.length > 0 && mayChange(data, key))) return false;
  }
  return true;
}

/**
 * Keeps in memory the log that backups have yet to read, on every replica, so that it outlives a leader. A backup that falls
 * silent or too far behind loses its claim, and copies the affected tablets again. Writes never wait for it.
 */
import type { Timer } from '../../base/clock.ts';
import type { TabletId } from '../view.ts';
import { malformed } from './messages.ts';
import type { BackupNode, Requests } from './requests.ts';

const CLAIM_MS = 120_000;
const CHECK_MS = 1_000;
const ENTRY_OVERHEAD_BYTES = 200;

/** By a name that the backup chooses: the index after which each log is needed. An empty list ends the claim. */
export type LogClaims = Readonly<Record<string, readonly (readonly [TabletId, number])[]>>;

interface Claim {
  readonly after: ReadonlyMap<TabletId, number>;
  readonly until_ms: number;
}

export class LogKeeper {
  readonly #node: BackupNode;
  readonly #bytes_max: number;
  readonly #claims = new Map<string, Claim>();
  #timer: Timer | null = null;

  constructor(requests: Requests, bytes_max: number) {
    this.#node = requests.node;
    this.#bytes_max = bytes_max;
    requests.serve('keep-here', (claims: LogClaims) => ({ result: this.#claim(claims) }));
    requests.serve('keep', (claims: LogClaims) => {
      // A node that misses it hears the next one.
      void Promise.allSettled(this.#node.view().nodes.map(({ id }) => requests.ask('keep-here', claims, { node: id })));
      return { result: null };
    });
  }

  stop(): void {
    this.#timer?.cancel();
  }

  #claim(claims: LogClaims): void {
    const until_ms = this.#node.clock.monotonic_ms() + CLAIM_MS;
    for (const [name, after] of Object.entries(claims)) {
      if (!after.every(([, index]) => Number.isSafeInteger(index))) throw malformed('a log index is no integer');
      if (after.length === 0) this.#claims.delete(name);
      else this.#claims.set(name, { after: new Map(after), until_ms });
    }
    this.#enforce();
  }

  #enforce(): void {
    const { clock, host } = this.#node;
    for (const [name, claim] of this.#claims) {
      if (claim.until_ms < clock.monotonic_ms() || this.#bytesOf(claim) > this.#bytes_max) this.#claims.delete(name);
    }
    for (const tablet of host?.all() ?? []) {
      tablet.keepLogAfter = Math.min(...[...this.#claims.values()].flatMap(({ after }) => after.get(tablet.id) ?? []));
    }
    this.#timer?.cancel();
    if (this.#claims.size > 0) this.#timer = clock.after(CHECK_MS, () => this.#enforce());
  }

  #bytesOf({ after }: Claim): number {
    let bytes = 0;
    for (const { id, raft } of this.#node.host?.all() ?? []) {
      const first = Math.max((after.get(id) ?? raft.lastIndex) + 1, raft.firstIndex);
      for (let index = first; index <= raft.lastIndex; index += 1)
        bytes += raft.entryAt(index).data.length + ENTRY_OVERHEAD_BYTES;
    }
    return bytes;
  }
}

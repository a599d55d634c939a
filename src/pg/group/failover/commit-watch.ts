/**
 * Whether commits are acknowledged on this primary: they wait for k standbys, and when fewer are connected every write hangs, though the group
 * is open. The gateway goes on, since reads are answered and a standby may come back at any moment; people have to be told.
 */
import type { LocalServer } from '../../server/local-server.ts';
import { type GroupRecord, synchronousNames } from '../group-record.ts';

const LOOK_MS = 500;
/** A standby that connects anew is no stall. */
const PATIENCE_MS = 3_000;
/** The question reads shared memory only, so even a busy server answers it sooner. */
const SILENCE_MS = 10_000;

export class CommitWatch {
  readonly #server: Pick<LocalServer, 'replication'>;
  #lookedAt_ms = Number.NEGATIVE_INFINITY;
  #enoughAt_ms = 0;
  #connected = 0;
  #isAsking = false;

  constructor(server: Pick<LocalServer, 'replication'>) {
    this.#server = server;
  }

  /** Why writes hang, in words; empty when they do not. Cheap: to be called again and again; what it says may be of the last call. */
  look(now_ms: number, record: GroupRecord | null, isPrimary: boolean): string {
    if (!isPrimary || record?.phase !== 'serving') {
      this.#enoughAt_ms = now_ms;
      return '';
    }
    if (!this.#isAsking && now_ms - this.#lookedAt_ms >= LOOK_MS) {
      this.#lookedAt_ms = now_ms;
      void this.#count(record);
    }
    if (now_ms - this.#lookedAt_ms >= SILENCE_MS) return 'the PostgreSQL server of the primary does not answer';
    if (this.#connected >= record.k) this.#enoughAt_ms = now_ms;
    if (now_ms - this.#enoughAt_ms < PATIENCE_MS) return '';
    return `every write waits: ${this.#connected} of the ${record.k} standbys that have to have it are connected and caught up`;
  }

  async #count(record: GroupRecord): Promise<void> {
    const names = new Set(synchronousNames(record));
    this.#isAsking = true;
    const replicas = await this.#server.replication().catch(() => []);
    this.#isAsking = false;
    // PostgreSQL takes no acknowledgement from a standby that is still catching up.
    const streaming = replicas.filter(({ state }) => state === 'streaming');
    this.#connected = new Set(
      streaming.map(({ applicationName }) => applicationName).filter((name) => names.has(name)),
    ).size;
  }
}

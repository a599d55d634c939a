/**
 * Tells leaders which forwarded reads nobody waits for any more. They may have thousands of them waiting behind long replies.
 *
 * Notice:  3 | number of a read u32*
 */
import { type NodeId, Service } from '../../../cluster/view.ts';
import type { LeaderAccess } from '../../common/leader-operation.ts';

/** In place of the version of a request (forward.ts). */
export const ABANDONED_NOTICE = 3;
export const READ_NUMBER_BYTES = 4;
/** A look goes through all reads under way, and those that were read ahead in vain ask for one as well. */
const LOOK_DELAY_MS = 10;

interface SentRead {
  readonly node: NodeId;
  readonly read: { readonly isAbandoned: boolean };
}

export class AbandonedReads {
  readonly #access: LeaderAccess;
  readonly #sent = new Map<number, SentRead>();
  #lastNumber = 0;
  #isLookPlanned = false;

  constructor(access: LeaderAccess) {
    this.#access = access;
  }

  /** Gives the number by which its leader knows the read. */
  sent(node: NodeId, read: SentRead['read']): number {
    this.#lastNumber = (this.#lastNumber + 1) % 2 ** 30;
    this.#sent.set(this.#lastNumber, { node, read });
    return this.#lastNumber;
  }

  /** One that comes back in vain is the sign that there may be more. */
  returned(number: number): void {
    const isAbandoned = this.#sent.get(number)?.read.isAbandoned;
    this.#sent.delete(number);
    if (!isAbandoned || this.#isLookPlanned || this.#sent.size === 0) return;
    this.#isLookPlanned = true;
    this.#access.clock.after(LOOK_DELAY_MS, () => this.#tellLeaders());
  }

  #tellLeaders(): void {
    this.#isLookPlanned = false;
    const byNode = new Map<NodeId, number[]>();
    for (const [number, { node, read }] of this.#sent) {
      if (!read.isAbandoned) continue;
      const numbers = byNode.get(node) ?? [];
      byNode.set(node, numbers);
      numbers.push(number);
    }
    for (const [node, numbers] of byNode) {
      // If there is no room for the call, the next read that comes back causes another look.
      this.#access.router.call(node, Service.cqlRows, encodeNotice(numbers), (reply) => {
        if (reply !== null) for (const number of numbers) this.#sent.delete(number);
      });
    }
  }
}

function encodeNotice(numbers: readonly number[]): Buffer {
  const bytes = Buffer.alloc(1 + READ_NUMBER_BYTES * numbers.length, ABANDONED_NOTICE);
  for (const [index, number] of numbers.entries()) bytes.writeUInt32BE(number, 1 + READ_NUMBER_BYTES * index);
  return bytes;
}

export function decodeNotice(bytes: Buffer): number[] {
  const length = Math.floor((bytes.length - 1) / READ_NUMBER_BYTES);
  return Array.from({ length }, (_, index) => bytes.readUInt32BE(1 + READ_NUMBER_BYTES * index));
}

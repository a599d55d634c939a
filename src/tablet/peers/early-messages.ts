/**
 * The founders of a group make their replicas at slightly different moments. What the first one sends is kept for the others, who
 * would otherwise elect only after a timeout. To Raft it is a message that was slow.
 */
import { type Message, MessageType } from '../../raft/types.ts';

const GROUPS_MAX = 4_096;

export class EarlyMessages {
  /** The last one for each group. Without its entries, which would keep their frame in memory. */
  readonly #byGroup = new Map<number, Message>();

  keep(group: number, message: Message): void {
    const { type } = message;
    if (type !== MessageType.preVote && type !== MessageType.vote && type !== MessageType.append) return;
    if (this.#byGroup.size >= GROUPS_MAX) this.#byGroup.clear();
    this.#byGroup.set(group, { ...message, entries: [] });
  }

  take(group: number): Message | undefined {
    const message = this.#byGroup.get(group);
    this.#byGroup.delete(group);
    return message;
  }
}

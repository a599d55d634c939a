/**
 * While channels go from a session's own connection to the shared listener, both listen, so that nothing falls between them. What the
 * session's connection hears is told at once; what the listener hears is kept, and told afterwards if it has not been.
 */
import { channelOf, contentOf } from '../protocol/messages.ts';

export class ChannelHandover {
  readonly channels: readonly string[];
  /** How often each NotificationResponse has been told. */
  readonly #told = new Map<string, number>();
  readonly #kept: Buffer[] = [];
  /** Notifications of both connections. */
  count = 0;

  constructor(channels: readonly string[]) {
    this.channels = channels;
  }

  /** The listener may still have copies on their way. */
  get hasTold(): boolean {
    return this.#told.size > 0;
  }

  /** From the session's own connection. False for another channel. */
  tells(bytes: Buffer): boolean {
    if (!this.channels.includes(channelOf(bytes))) return false;
    const text = contentOf(bytes);
    this.#told.set(text, (this.#told.get(text) ?? 0) + 1);
    this.count += 1;
    return true;
  }

  /** From the listener. False for another channel. */
  keeps(bytes: Buffer): boolean {
    if (!this.channels.includes(channelOf(bytes))) return false;
    this.#kept.push(bytes);
    this.count += 1;
    return true;
  }

  /** What only the listener has heard. */
  untold(): Buffer[] {
    return this.#kept.filter((bytes) => {
      const text = contentOf(bytes);
      const times = this.#told.get(text) ?? 0;
      if (times > 0) this.#told.set(text, times - 1);
      return times === 0;
    });
  }
}

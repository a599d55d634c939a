/**
 * The connections of a port that have not logged in. When the port is full one of them makes way for the newcomer:
 * refusing the newcomer would let anybody lock all users out by connecting and saying nothing.
 */

/** An address with so many connections in the lobby pushes out its own, however fast it makes new ones. */
const CROWD = 64;

export class Lobby<Guest extends { destroy(): void }> {
  /** Both in order of arrival. */
  readonly #addressOf = new Map<Guest, string>();
  readonly #byAddress = new Map<string, Set<Guest>>();

  get size(): number {
    return this.#addressOf.size;
  }

  has(guest: Guest): boolean {
    return this.#addressOf.has(guest);
  }

  enter(guest: Guest, address: string): void {
    this.#addressOf.set(guest, address);
    this.#byAddress.set(address, (this.#byAddress.get(address) ?? new Set<Guest>()).add(guest));
  }

  /** It has logged in, or is closed. */
  leave(guest: Guest): void {
    const address = this.#addressOf.get(guest);
    if (address === undefined) return;
    this.#addressOf.delete(guest);
    const neighbours = this.#byAddress.get(address);
    neighbours?.delete(guest);
    if (neighbours?.size === 0) this.#byAddress.delete(address);
  }

  /** Closes the connection that has waited longest. False when the lobby is empty. */
  makeRoomFor(address: string): boolean {
    const own = this.#byAddress.get(address);
    const [oldest] = own !== undefined && own.size >= CROWD ? own : this.#addressOf.keys();
    if (oldest === undefined) return false;
    this.leave(oldest);
    oldest.destroy();
    return true;
  }
}

/** The heartbeats that the system refuses to send, for the log and for `folkmoot doctor`. */
import type { UnsentHeartbeat } from '../../admin/doctor/checkup.ts';
import type { Logger } from '../../base/log.ts';
import type { LivenessPeer } from '../../cluster/liveness/liveness.ts';

export class UnsentHeartbeats {
  readonly #log: Logger;
  readonly #peers: () => readonly LivenessPeer[];
  /** By address; empty once it has passed. */
  readonly #causes = new Map<string, string>();
  readonly #logged = new Set<string>();

  constructor(logger: Logger, peers: () => readonly LivenessPeer[]) {
    this.#log = logger;
    this.#peers = peers;
  }

  /** A cause that comes and goes is logged once for each address. */
  note(address: string, cause: string): void {
    this.#causes.set(address, cause);
    const unsent = this.list().find((each) => each.address === address);
    if (unsent === undefined || this.#logged.has(`${address} ${cause}`)) return;
    this.#logged.add(`${address} ${cause}`);
    this.#log.warn(
      { peer: unsent.to, address, cause },
      'heartbeats to a peer cannot be sent: check the routes and the firewall of this machine for UDP',
    );
  }

  list(): UnsentHeartbeat[] {
    return this.#peers().flatMap(({ node, host }) => {
      const cause = this.#causes.get(host) ?? '';
      return cause === '' ? [] : [{ to: node, address: host, cause }];
    });
  }
}

/** Where the members are, by the metadata, by the open connections, and by what this node knew when it started. */
import type { Metadata } from '../metadata/metadata.ts';
import type { HostPort } from '../transport/peer-addresses.ts';
import type { Transport } from '../transport/transport.ts';
import type { Seed } from './cluster-messages.ts';
import type { Self } from './cluster-options.ts';
import type { IdentityKeeper } from './identity-keeper.ts';

export interface MemberAddressesOptions {
  readonly transport: Pick<Transport, 'peers' | 'connected'>;
  readonly identity: IdentityKeeper;
  readonly listenHost: string | undefined;
  readonly self: () => Self;
  readonly metadata: () => Metadata;
  /** The other members that this node's options name. */
  readonly configured: () => readonly HostPort[];
}

export class MemberAddresses {
  readonly #options: MemberAddressesOptions;

  constructor(options: MemberAddressesOptions) {
    this.#options = options;
  }

  /** The members, and where the metadata says that they are. */
  listed(): Seed[] {
    const { nodes } = this.#options.metadata();
    return [...nodes.values()].map(({ id, host, ports }) => ({ node: id, host, port: ports.peer }));
  }

  /** The members, and where they are: for newcomers, for those that look for them, and for this node's next life. */
  seeds(): Seed[] {
    const { transport, identity, self } = this.#options;
    const { host, ports } = self();
    const { node } = identity.current;
    const found = new Map(
      transport.peers().flatMap((peer) => (transport.connected(peer.node) ? [[peer.node, peer]] : [])),
    );
    found.set(node, { node, host, port: ports.peer });
    const { nodes } = this.#options.metadata();
    return this.listed().map((seed) => {
      const sibling = nodes.get(seed.node)?.sibling;
      return { ...(found.get(seed.node) ?? seed), ...(sibling && { sibling }) };
    });
  }

  /** Where other members may be: those of the last life, and those that this node was told of. */
  others(): HostPort[] {
    const known = this.#options.identity.others;
    const isNew = ({ host, port }: HostPort): boolean =>
      !known.some((seed) => seed.host === host && seed.port === port);
    return [...known, ...this.#options.configured().filter(isNew)];
  }

  /** The same without this machine's other processes, which have no replica in common with this one. */
  elsewhere(): HostPort[] {
    const { machineOf, current, others } = this.#options.identity;
    const siblings: readonly HostPort[] = others.filter(({ node }) => machineOf(node) === machineOf(current.node));
    // A further process is told of its first one, perhaps at another address than the members know it by.
    if (machineOf(current.node) !== current.node && siblings.length === others.length) return [];
    return this.others().filter((place) => !siblings.includes(place));
  }

  /** Where this node listens, and where others find it. */
  hosts(): string[] {
    const { host } = this.#options.self();
    return [this.#options.listenHost ?? host, host];
  }
}

/** Tells the transport and liveness where the members are, and searches for those that are not there. */
import type { Metadata } from '../metadata/metadata.ts';
import type { Transport } from '../transport/transport.ts';
import type { Seed } from './cluster-messages.ts';
import type { ClusterOptions } from './cluster-options.ts';
import type { IdentityKeeper } from './identity-keeper.ts';
import type { MemberAddresses } from './member-addresses.ts';
import { MemberSearch, type MemberSearchOptions } from './member-search.ts';

export interface MemberLinksOptions extends Required<Pick<MemberSearchOptions, 'ask' | 'foundOther'>> {
  readonly cluster: Pick<ClusterOptions, 'liveness' | 'secret' | 'otherSealKeys'>;
  readonly transport: Pick<Transport, 'peers' | 'numericPeers' | 'setPeers'>;
  readonly identity: IdentityKeeper;
  readonly addresses: MemberAddresses;
  readonly metadata: () => Metadata;
}

export class MemberLinks {
  readonly search: MemberSearch;
  readonly #options: MemberLinksOptions;

  constructor(options: MemberLinksOptions) {
    const { identity, transport, addresses, ask, foundOther } = options;
    this.#options = options;
    this.search = new MemberSearch({
      clusterId: () => identity.current.clusterId,
      self: () => identity.current.node,
      addresses: () => [...transport.peers(), ...addresses.others()],
      ask,
      found: (members) => this.connect([...addresses.listed(), ...members]),
      foundOther,
    });
  }

  connect(seeds: readonly Seed[]): void {
    const { identity, metadata, transport } = this.#options;
    // The search also hears of those that are no members any more.
    const { removed } = metadata();
    transport.setPeers(seeds.filter(({ node }) => node !== identity.current.node && !removed.has(node)));
    this.tellLiveness();
  }

  tellLiveness(): void {
    const { cluster, transport } = this.#options;
    const { liveness, secret, otherSealKeys: earlierKeys = [] } = cluster;
    const earlierKeysFor = transport.peers().map(({ node }) => node);
    const seal =
      secret === undefined
        ? undefined
        : { key: secret.sealKey, earlierKeys, earlierKeysFor, isRequired: secret.isStrict };
    liveness.setPeers(transport.numericPeers(), seal);
  }
}

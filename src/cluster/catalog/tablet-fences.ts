/**
 * Every tablet holds a fence: the oldest catalog version with which its leader still grants a lease. The metadata
 * group's fence is the catalog version itself. Fences are replicated like any key, so they bind all later leaders.
 * The whole protocol is in docs/internals/catalog.md.
 */
import type { Clock } from '../../base/clock.ts';
import { count, flag, listOf, recordOf, type TypeOf } from '../../base/shape.ts';
import { Outcome, type Transaction } from '../../tablet/operation.ts';
import type { Tablet } from '../../tablet/tablet.ts';
import type { TabletHost } from '../../tablet/tablet-host.ts';
import { METADATA_TABLET, type Metadata, type TabletRecord } from '../metadata/metadata.ts';
import { CATALOG_FENCE_SPACE, slotKey } from '../routing/key-spaces.ts';
import type { Rpc } from '../transport/rpc.ts';
import type { NodeId, TabletId } from '../view.ts';
import { readCatalogVersion } from './catalog-store.ts';

/** The same on all nodes, and long enough to bridge the failover of every tablet. */
export const CATALOG_LEASE_MS = 2_000;
const FENCE_BYTES = 6;

/** The lease counts once its holder has applied this catalog version and this index of the metadata group. */
const grant = recordOf({ version: count, index: count });
export type Grant = TypeOf<typeof grant>;

export const GRANT_LEASE = {
  name: 'catalog.lease',
  argument: recordOf({ fromMetadata: flag }),
  result: grant,
};

/** `tablets` have the fence now; what their leaders granted the `silent` nodes before ends within `wait_ms`. */
const raised = recordOf({ tablets: listOf(count), wait_ms: count });
export type Raised = TypeOf<typeof raised>;

/** The node raises the fences of those `tablets` that it leads, and passes the request on to the nodes `relayTo`. */
export const RAISE_FENCES = {
  name: 'catalog.fence',
  argument: recordOf({ version: count, tablets: listOf(count), silent: listOf(count), relayTo: listOf(count) }),
  result: raised,
};
type RaiseRequest = TypeOf<typeof RAISE_FENCES.argument>;

const RELAY_TIMEOUT_MS = 1_000;

export interface TabletFencesOptions {
  readonly clock: Clock;
  readonly rpc: Rpc;
  readonly host: () => TabletHost | null;
  readonly metadata: () => Metadata;
  /** Alive and connected. */
  readonly isReachable: (node: NodeId) => boolean;
}

/** Of a data tablet. One that comes from a split or merge is bound by the fences of its sources. */
export function readFence(
  transaction: Transaction,
  { slotFirst, origin, replaced }: Pick<TabletRecord, 'slotFirst' | 'origin' | 'replaced'>,
): number {
  const stored = transaction.get(slotKey(CATALOG_FENCE_SPACE, slotFirst))?.readUIntBE(0, FENCE_BYTES) ?? 0;
  return Math.max(stored, (origin ?? replaced)?.fence ?? 0);
}

export class TabletFences {
  readonly #options: TabletFencesOptions;
  readonly #grantedAt_ms = new Map<NodeId, number>();
  /** Earlier leaders may have granted leases until then, to anybody. */
  readonly #ledSince = new WeakMap<Tablet, { readonly term: number; readonly at_ms: number }>();
  /** No fence changes while all tablets sleep, so an idle node renews its lease without the store. */
  #lastRead: { readonly tablet: Tablet; readonly asleepSince: number; readonly version: number } | null = null;

  constructor(options: TabletFencesOptions) {
    this.#options = options;
    options.rpc.serve(GRANT_LEASE, ({ fromMetadata }, from) => this.grant(from, fromMetadata));
    options.rpc.serve(RAISE_FENCES, (request) => this.#raiseAll(request));
  }

  /** To be called when a replica here begins to serve. */
  noteLeading(tablet: Tablet): number {
    const known = this.#ledSince.get(tablet);
    if (known?.term === tablet.raft.term) return known.at_ms;
    const at_ms = this.#options.clock.monotonic_ms();
    this.#ledSince.set(tablet, { term: tablet.raft.term, at_ms });
    return at_ms;
  }

  /** Null when this node leads no such tablet under a Raft lease. */
  grant(to: NodeId, fromMetadata: boolean): Grant | null {
    const host = this.#options.host();
    if (host === null) return null;
    const group = host.get(METADATA_TABLET);
    let version: number | null = null;
    // A data tablet first: its fence rises only when a node is silent, so it does not hold back one that merely lags.
    for (const tablet of fromMetadata ? [] : host.all()) {
      if (tablet !== group) version = this.#readFence(tablet);
      if (version !== null) break;
    }
    if (group !== undefined) version ??= this.#readFence(group);
    if (version === null) return null;
    this.#grantedAt_ms.set(to, this.#options.clock.monotonic_ms());
    return { version, index: fromMetadata ? (group?.raft.appliedIndex ?? 0) : 0 };
  }

  #readFence(tablet: Tablet): number | null {
    if (!tablet.serving || !tablet.raft.hasLease()) return null;
    const asleepSince = this.#options.host()?.asleepSince ?? null;
    const last = this.#lastRead;
    if (last?.tablet === tablet && last.asleepSince === asleepSince) return last.version;
    let version: number | null = null;
    tablet.readLocal((transaction) => {
      version = this.#fenceIn(transaction, tablet.id);
    });
    this.#lastRead = asleepSince === null || version === null ? null : { tablet, asleepSince, version };
    return version;
  }

  #fenceIn(transaction: Transaction, id: TabletId): number | null {
    if (id === METADATA_TABLET) return readCatalogVersion(transaction);
    const record = this.#options.metadata().tablets.get(id);
    return record === undefined ? null : readFence(transaction, record);
  }

  /** Null while the metadata here does not know the tablet. */
  #keyOf(id: TabletId): string | null {
    const record = this.#options.metadata().tablets.get(id);
    return record === undefined ? null : slotKey(CATALOG_FENCE_SPACE, record.slotFirst);
  }

  async #raiseAll(request: RaiseRequest): Promise<Raised> {
    const { host, rpc, isReachable } = this.#options;
    // The link of a paused node stays up for seconds, and the answer would wait for it.
    const relayTo = request.relayTo.filter(isReachable);
    const led = request.tablets.flatMap((id) => host()?.get(id) ?? []).filter(({ serving }) => serving);
    const parts = await Promise.all([
      ...led.map((tablet) => this.#raise(tablet, request)),
      ...relayTo.map((node) => rpc.call(node, RAISE_FENCES, { ...request, relayTo: [] }, RELAY_TIMEOUT_MS)),
    ]);
    return {
      tablets: parts.flatMap((part) => part?.tablets ?? []),
      wait_ms: Math.max(0, ...parts.map((part) => part?.wait_ms ?? 0)),
    };
  }

  #raise(tablet: Tablet, { version, silent }: RaiseRequest): Promise<Raised | null> {
    const { clock } = this.#options;
    const ledSince_ms = this.noteLeading(tablet);
    const key = tablet.id === METADATA_TABLET ? null : this.#keyOf(tablet.id);
    let isRaised = false;
    return new Promise((resolve) => {
      const execute = (transaction: Transaction): void => {
        isRaised = (this.#fenceIn(transaction, tablet.id) ?? -1) >= version;
        if (isRaised || key === null) return;
        const bytes = Buffer.allocUnsafe(FENCE_BYTES);
        bytes.writeUIntBE(version, 0, FENCE_BYTES);
        transaction.put(key, bytes);
        isRaised = true;
      };
      // Grants read what is applied, so only from here on do they all see the new fence.
      const complete = (outcome: Outcome): void => {
        const granted_ms = Math.max(ledSince_ms, ...silent.map((node) => this.#grantedAt_ms.get(node) ?? ledSince_ms));
        const wait_ms = Math.max(0, Math.ceil(granted_ms + CATALOG_LEASE_MS - clock.monotonic_ms()));
        resolve(outcome === Outcome.done && isRaised ? { tablets: [tablet.id], wait_ms } : null);
      };
      tablet.submit({ execute, complete, usesReserve: true }, false);
    });
  }
}

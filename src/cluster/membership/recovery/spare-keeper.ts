/** Removes the replicas that a recovery has put aside, once every tablet has all the replicas that it can have. */
import type { Logger } from '../../../base/log.ts';
import type { OrderedStore } from '../../../storage/ordered-store.ts';
import type { Metadata } from '../../metadata/metadata.ts';
import { replicasWanted } from '../../placement/replication-factor.ts';
import type { Identity } from '../identity.ts';

/** Where a data folder keeps them (tablet/replicas/spare-replicas.ts). */
export interface Spares {
  /** Null when there is none, and none is to be made. */
  open(mayCreate: boolean): Promise<OrderedStore | null>;
  discard(): Promise<void>;
}

export class SpareKeeper {
  #spares: Spares | undefined;
  readonly #log: Logger;

  constructor(spares: Spares | undefined, logger: Logger) {
    this.#spares = spares;
    this.#log = logger;
  }

  step({ recovery }: Identity, metadata: Metadata): void {
    if (this.#spares === undefined || recovery?.isDone !== true || metadata.tablets.size === 0) return;
    for (const tablet of metadata.tablets.values())
      if (tablet.confirmed.length < replicasWanted(metadata, tablet)) return;
    this.#spares.discard().catch((error: unknown) => {
      this.#log.warn({ error: String(error) }, 'the replicas that the recovery put aside could not be removed');
    });
    this.#spares = undefined;
  }
}

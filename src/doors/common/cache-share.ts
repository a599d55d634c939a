/**
 * The share of memory that the caches of all doors in a process have in common (base/memory-shares.ts). When it is full the largest caches
 * shrink to one size, so a client that floods one cache does not empty the others.
 *
 * Unlike cache-budget.ts it never refuses: what these caches are given is needed next. It holds them weakly, so a cache goes with its door
 * or its table, and nobody has to close it.
 */
import { share_bytes } from '../../base/memory-shares.ts';

/** A full share is brought down to this part of it, since each fitting looks at all caches. */
const FITTED_PART = 15 / 16;

export class CacheShare {
  #limit_bytes: number;
  /** Includes caches that have been collected since the last count. */
  #charged_bytes = 0;
  readonly #accounts = new Set<WeakRef<CacheAccount>>();

  constructor(limit_bytes: number) {
    this.#limit_bytes = limit_bytes;
  }

  get used_bytes(): number {
    this.#recount();
    return this.#charged_bytes;
  }

  /** Drops at once what does not fit. */
  limitTo(bytes: number): void {
    this.#limit_bytes = bytes;
    if (this.#charged_bytes > bytes) this.#fit(bytes);
  }

  /** For `CacheAccount`, as is `charge`. */
  enter(account: CacheAccount): void {
    this.#accounts.add(new WeakRef(account));
  }

  charge(bytes: number): void {
    this.#charged_bytes += bytes;
    if (bytes > 0 && this.#charged_bytes > this.#limit_bytes) this.#fit(this.#limit_bytes * FITTED_PART);
  }

  #fit(bytes: number): void {
    const accounts = this.#recount().sort((a, b) => a.bytes - b.bytes);
    let left_bytes = bytes;
    for (const [index, account] of accounts.entries()) {
      const fair_bytes = left_bytes / (accounts.length - index);
      if (account.bytes > fair_bytes) account.shrinkTo(fair_bytes);
      left_bytes -= Math.min(account.bytes, fair_bytes);
    }
  }

  /** Returns the accounts that are left. */
  #recount(): CacheAccount[] {
    const accounts: CacheAccount[] = [];
    for (const reference of this.#accounts) {
      const account = reference.deref();
      if (account === undefined) this.#accounts.delete(reference);
      else accounts.push(account);
    }
    this.#charged_bytes = accounts.reduce((sum, { bytes }) => sum + bytes, 0);
    return accounts;
  }
}

export const doorCacheMemory = new CacheShare(share_bytes('doorCaches'));

/** What one cache holds of a share. */
export class CacheAccount {
  /** Drops entries and subtracts them. It is called within `add` of any account, so also in the middle of a command. */
  readonly shrinkTo: (bytes: number) => void;
  readonly #share: CacheShare;
  #bytes = 0;
  #hasEntered = false;

  constructor(shrinkTo: (bytes: number) => void, share = doorCacheMemory) {
    this.shrinkTo = shrinkTo;
    this.#share = share;
  }

  get bytes(): number {
    return this.#bytes;
  }

  /** Negative for what was dropped, which makes no cache shrink. */
  add(bytes: number): void {
    if (bytes === 0) return;
    if (!this.#hasEntered) this.#share.enter(this);
    this.#hasEntered = true;
    this.#bytes += bytes;
    this.#share.charge(bytes);
  }
}

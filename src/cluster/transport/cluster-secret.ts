/**
 * The secret that the nodes of a cluster without certificates share, and what a node does with it. Who knows it proves that on
 * every connection (proving-network.ts) and seals its datagrams (liveness/datagram.ts); the secret itself is never sent.
 *
 * Life of a node's knowledge: none, then `take`, then `use` a moment later, so that its datagrams carry seals before anybody can ask for
 * them. `isStrict` from when all members have proven that they know it: who does not is nobody from then on.
 */
import { createHmac, timingSafeEqual } from 'node:crypto';

export const NONCE_BYTES = 32;
export const PROOF_BYTES = 32;
export const SECRET_LENGTH_MIN = 32;

/** Which side proves: a proof of one can never serve as that of the other. */
export type ProvingSide = 'dialled' | 'accepted';

export interface Nonces {
  readonly dialled: Uint8Array;
  readonly accepted: Uint8Array;
}

/** What another thread needs to prove its connections. */
export interface SecretCopy {
  readonly connectionKey: Uint8Array | null;
  readonly isUsed: boolean;
  readonly isStrict: boolean;
}

export class ClusterSecret {
  #connectionKey: Uint8Array | null = null;
  #sealKey = '';
  #isUsed = false;
  #isStrict = false;
  /** Where the last connection ended at somebody who knows the secret. */
  readonly #proven = new Set<string>();

  static from({ connectionKey, isUsed, isStrict }: SecretCopy): ClusterSecret {
    const secret = new ClusterSecret();
    secret.#connectionKey = connectionKey;
    secret.#isUsed = isUsed;
    secret.#isStrict = isStrict;
    return secret;
  }

  get copy(): SecretCopy {
    return { connectionKey: this.#connectionKey, isUsed: this.#isUsed, isStrict: this.#isStrict };
  }

  get isKnown(): boolean {
    return this.#connectionKey !== null;
  }

  /** Whether connections are proven: what is known is used. */
  get isUsed(): boolean {
    return this.#isUsed;
  }

  /** Whether nobody is talked to who does not know the secret. */
  get isStrict(): boolean {
    return this.#isStrict;
  }

  /** The key of the datagrams of liveness, hexadecimal; empty while the secret is not known. */
  get sealKey(): string {
    return this.#sealKey;
  }

  take(secret: string): void {
    this.#connectionKey = derive(secret, 'connections between nodes');
    this.#sealKey = derive(secret, 'datagrams of liveness').toString('hex');
  }

  use(): void {
    this.#isUsed = this.isKnown;
  }

  beStrict(): void {
    this.#isStrict = true;
  }

  /** That `side` knows the secret, for the connection that began with `hello` and both nonces. */
  proof(side: ProvingSide, nonces: Nonces, hello: Uint8Array): Buffer {
    const key = this.#connectionKey ?? Buffer.alloc(0);
    return createHmac('sha256', key).update(side).update(nonces.dialled).update(nonces.accepted).update(hello).digest();
  }

  isProof(given: Uint8Array, side: ProvingSide, nonces: Nonces, hello: Uint8Array): boolean {
    return given.length === PROOF_BYTES && timingSafeEqual(given, this.proof(side, nonces, hello));
  }

  /** A connection to that place has been answered. */
  answered(host: string, port: number, hasProven: boolean): void {
    if (hasProven) this.#proven.add(`${host} ${port}`);
    else this.#proven.delete(`${host} ${port}`);
  }

  hasProven(host: string, port: number): boolean {
    return this.#proven.has(`${host} ${port}`);
  }
}

/** What `folkmoot init` sends in place of the secret. It opens nothing once the cluster is formed. */
export function founderProofOf(secret: string): string {
  return derive(secret.trim(), 'forming the cluster').toString('hex');
}

/** Keys of different uses tell nothing of each other. */
function derive(secret: string, use: string): Buffer {
  return createHmac('sha256', secret).update(`folkmoot: ${use}`).digest();
}

/**
 * Where a peer may be found. A node is known by its id, and an address is only a place to look for it: the members' list may be older
 * than the node's last start, and somebody else may have the address by now. So the places are tried in turn until the peer
 * itself answers at one.
 */
import { count, parseJson, recordOf, type Shape, text, where } from '../../base/shape.ts';

export interface HostPort {
  readonly host: string;
  readonly port: number;
}

interface Candidate extends HostPort {
  /** What went wrong there last, so that it is reported once. */
  trouble: string;
}

const CANDIDATES_MAX = 4;
const HOST_LENGTH_MAX = 255;

export class PeerAddresses {
  /** Never empty. The first one is tried next, or is where the peer has answered. */
  #candidates: Candidate[];
  #reached: HostPort | null = null;
  #ip: string | undefined;

  constructor(host: string, port: number) {
    this.#candidates = [{ host, port, trouble: '' }];
  }

  get current(): Candidate {
    return this.#candidates[0] as Candidate;
  }

  /** Where the peer has answered last; before that, where it is looked for. */
  get best(): HostPort {
    return this.#reached ?? this.current;
  }

  /** The same with the address that a name stood for when the peer answered. */
  get numeric(): HostPort {
    const { host, port } = this.best;
    return { host: this.#ip ?? host, port };
  }

  /** The peer has answered at the current place. */
  answered(ip?: string): void {
    this.#reached = this.current;
    this.#ip = ip;
    for (const candidate of this.#candidates) candidate.trouble = '';
  }

  /** It was not found at the current place: the next one has its turn. */
  failed(): void {
    const [first, ...rest] = this.#candidates as [Candidate, ...Candidate[]];
    this.#candidates = [...rest, first];
  }

  /** Somebody says that it is here. True when that is news. */
  add(host: string, port: number): boolean {
    if (this.#candidates.some((known) => isSame(known, { host, port }))) return false;
    this.#candidates.splice(1, 0, { host, port, trouble: '' });
    this.#candidates.length = Math.min(this.#candidates.length, CANDIDATES_MAX);
    return true;
  }

  /** This one is the next to be tried. False when it is that already. */
  prefer(place: HostPort): boolean {
    if (isSame(this.current, place)) return false;
    this.add(place.host, place.port);
    const chosen = this.#candidates.find((known) => isSame(known, place)) as Candidate;
    this.#candidates = [chosen, ...this.#candidates.filter((known) => known !== chosen)];
    return true;
  }
}

function isSame(a: HostPort, b: HostPort): boolean {
  return a.host === b.host && a.port === b.port;
}

/** What a node says of itself when it connects to a peer. */
export function encodeAddress(place: HostPort | undefined): Buffer {
  return Buffer.from(place === undefined ? '' : JSON.stringify({ host: place.host, port: place.port }));
}

const hostPort: Shape<HostPort> = recordOf({
  host: where(text, ({ length }) => length > 0 && length <= HOST_LENGTH_MAX),
  port: where(count, (port) => port > 0 && port < 65_536),
});

/** Null when nothing is said that could be an address. */
export function decodeAddress(bytes: Buffer): HostPort | null {
  const value = bytes.length <= 2 * HOST_LENGTH_MAX && parseJson(bytes);
  return hostPort(value) ? { host: value.host, port: value.port } : null;
}

/**
 * TLS for one batched link, by OpenSSL's `SSL_read` and `SSL_write` on memory. OpenSSL does the handshake, the cryptography and the check
 * of the chain. Who may come in is decided by whoever gets `shown`.
 *
 * Invariants:
 * 1. All sessions share one inlet and one outlet, and both are empty between two calls, so no byte reaches another's connection. A record
 *    that is cut short waits inside its own session.
 * 2. OpenSSL's queue of errors is empty between two calls.
 * 3. A session that has failed or is freed does nothing any more.
 */
import { assert } from '../assert.ts';
import { CHUNK_BYTES, type Encryption } from './link.ts';
import { type Area, areaOf } from './linux.ts';
import { addressOf, callbackOf, lastError, type OpenSsl, openssl, type Pointer } from './openssl.ts';
import { PARCEL_BYTES_MAX } from './outbox.ts';
import { NOTHING_SHOWN, type Shown, shownOf } from './shown.ts';
import type { TlsContext } from './tls-context.ts';

/** A chunk may complete a record that began before it, and one more is asked for than there is. */
const OPENED_BYTES = 2 * CHUNK_BYTES;
const SSL_READING = 3;
const SSL_RECEIVED_SHUTDOWN = 2;
const BIO_CTRL_RESET = 1;
const OPENSSL_NPN_NEGOTIATED = 1;
const Alpn = { agreed: 0, refused: 2, ignored: 3 } as const;
const Verified = { ok: 0, notYetValid: 9, expired: 10 } as const;

/** Takes what is encrypted. It must not call a session. */
export interface Wire {
  /** The bytes are lent. */
  put(bytes: Uint8Array, length: number): void;
}

export interface Role {
  readonly isServer: boolean;
  /** Of a server: what clients that negotiate a protocol (ALPN) must speak. */
  readonly protocol?: string | undefined;
}

/** What all sessions of the process share. */
class Workbench {
  readonly ssl = openssl();
  readonly inlet = this.ssl.BIO_new(this.ssl.BIO_s_mem());
  readonly outlet = this.ssl.BIO_new(this.ssl.BIO_s_mem());
  readonly opened = areaOf(OPENED_BYTES);
  readonly sealed = areaOf(PARCEL_BYTES_MAX);
  /** That of the session which is being read, as ALPN writes it. */
  protocol: Area | undefined;
  readonly #protocols = new Map<string, Area>();
  #source: Buffer | undefined;
  #sourceAddress = 0;

  readonly selectProtocol = callbackOf(
    ['uintptr_t', 'uintptr_t', 'uintptr_t', 'uintptr_t', 'unsigned int', 'uintptr_t'],
    (_session, chosen, chosenLength, offered, offeredLength) => {
      if (this.protocol === undefined) return Alpn.ignored;
      const { address, bytes } = this.protocol;
      const result = this.ssl.SSL_select_next_proto(
        chosen,
        chosenLength,
        address,
        bytes.length,
        offered,
        offeredLength,
      );
      return result === OPENSSL_NPN_NEGOTIATED ? Alpn.agreed : Alpn.refused;
    },
  );

  protocolOf(name: string): Area {
    return this.#protocols.getOrInsertComputed(name, () => {
      const area = areaOf(1 + name.length);
      area.bytes[0] = area.bytes.write(name, 1, 'latin1');
      return area;
    });
  }

  /** Nearly always it is asked for the poller's one buffer. */
  addressOf(source: Buffer): Pointer {
    if (source !== this.#source) {
      this.#source = source;
      this.#sourceAddress = addressOf(source);
    }
    return this.#sourceAddress;
  }
}

let shared: Workbench | undefined;

function workbench(): Workbench {
  shared ??= new Workbench();
  return shared;
}

export class TlsSession {
  readonly #bench = workbench();
  readonly #ssl: OpenSsl = this.#bench.ssl;
  readonly #wire: Wire;
  readonly #protocol: Area | undefined;
  /** An `SSL`, or 0 once it is freed. */
  #session: Pointer;
  isEstablished = false;
  /** The other side has ended its half, by `close_notify` or by a fatal alert. */
  hasHeardGoodbye = false;
  failure: Error | undefined;
  /** What the last `open` has made TLS send by itself. */
  answeredBytes = 0;

  /** Throws where OpenSSL has no memory for it. Its owner has to call `free`. */
  constructor(context: TlsContext, { isServer, protocol }: Role, wire: Wire) {
    const ssl = this.#ssl;
    const { inlet, outlet, selectProtocol } = this.#bench;
    this.#wire = wire;
    this.#protocol = protocol === undefined ? undefined : this.#bench.protocolOf(protocol);
    if (protocol !== undefined) ssl.SSL_CTX_set_alpn_select_cb(context.forOpenSsl, selectProtocol, 0);
    this.#session = ssl.SSL_new(context.forOpenSsl);
    if (this.#session === 0) throw lastError('TLS cannot begin');
    ssl.BIO_up_ref(inlet);
    ssl.BIO_up_ref(outlet);
    ssl.SSL_set_bio(this.#session, inlet, outlet);
    if (isServer) ssl.SSL_set_accept_state(this.#session);
    else ssl.SSL_set_connect_state(this.#session);
  }

  /** Where `open` leaves the plain text, until any session opens more. */
  get opened(): Buffer {
    return this.#bench.opened.bytes;
  }

  get encryption(): Encryption | undefined {
    if (!this.isEstablished || this.#isOver) return undefined;
    const ssl = this.#ssl;
    const cipher = ssl.SSL_CIPHER_get_name(ssl.SSL_get_current_cipher(this.#session));
    return { protocol: ssl.SSL_get_version(this.#session) ?? '', cipher: cipher ?? '' };
  }

  get #isOver(): boolean {
    return this.#session === 0 || this.failure !== undefined;
  }

  /** Takes what has arrived, and returns how much plain text that gave. With no bytes, it begins a client's handshake. */
  open(bytes: Buffer, from: number, to: number): number {
    if (this.#isOver) return 0;
    assert(from >= 0 && from <= to && to <= bytes.length && to - from <= CHUNK_BYTES, 'a chunk lies within its buffer');
    const ssl = this.#ssl;
    const bench = this.#bench;
    const session = this.#session;
    bench.protocol = this.#protocol;
    let length = 0;
    const isTaken = from === to || ssl.BIO_write(bench.inlet, bench.addressOf(bytes) + from, to - from) === to - from;
    for (let more = 1; more > 0; length += Math.max(0, more))
      more = ssl.SSL_read(session, bench.opened.address + length, OPENED_BYTES - length);
    const wasEstablished = this.isEstablished;
    // OpenSSL counts a later message that is cut short as a handshake, too. It takes no early data, so plain text proves the first.
    this.isEstablished ||= length > 0 || ssl.SSL_is_init_finished(session) === 1;
    if (!isTaken || ssl.SSL_want(session) !== SSL_READING || ssl.BIO_ctrl_pending(bench.inlet) > 0) this.#stopReading();
    // A certificate that fails leaves errors, although the handshake goes on.
    else if (!wasEstablished) ssl.ERR_clear_error();
    this.answeredBytes = this.#drain();
    return length;
  }

  /** OpenSSL has stopped for another reason than that it needs more bytes. The queue of errors may also hold some of Node's. */
  #stopReading(): void {
    const ssl = this.#ssl;
    const error = lastError('TLS has failed');
    if (this.isEstablished && (ssl.SSL_get_shutdown(this.#session) & SSL_RECEIVED_SHUTDOWN) !== 0)
      this.hasHeardGoodbye = true;
    else this.failure = error;
    ssl.BIO_ctrl(this.#bench.inlet, BIO_CTRL_RESET, 0, 0);
  }

  /** Encrypts bytes[0, length) for the wire. */
  seal(bytes: Uint8Array, length: number): void {
    if (this.#isOver || length === 0) return;
    assert(this.isEstablished && length <= bytes.length, 'plain text is sent after the handshake');
    if (this.#ssl.SSL_write(this.#session, bytes, length) !== length) this.failure = lastError('TLS has failed');
    this.#drain();
  }

  /** Tells the other side that nothing more will be sent. It can still be heard. */
  sayGoodbye(): void {
    if (this.#isOver) return;
    this.#ssl.SSL_shutdown(this.#session);
    this.#ssl.ERR_clear_error();
    this.#drain();
  }

  /** Returns how much there was. */
  #drain(): number {
    const { outlet, sealed } = this.#bench;
    let total = 0;
    for (let length = PARCEL_BYTES_MAX; length === PARCEL_BYTES_MAX; total += length) {
      length = Math.max(0, this.#ssl.BIO_read(outlet, sealed.address, PARCEL_BYTES_MAX));
      if (length > 0) this.#wire.put(sealed.bytes, length);
    }
    return total;
  }

  shown(): Shown {
    assert(this.isEstablished && !this.#isOver, 'the handshake is over');
    const ssl = this.#ssl;
    const own = ssl.SSL_get0_peer_certificate(this.#session);
    // Without a certificate, OpenSSL's result says that all is well.
    if (own === 0) return NOTHING_SHOWN;
    const result = ssl.SSL_get_verify_result(this.#session);
    const isOutOfDate = result === Verified.expired || result === Verified.notYetValid;
    const failure =
      result === Verified.ok ? null : { isOutOfDate, text: ssl.X509_verify_cert_error_string(result) ?? '' };
    return shownOf(this.#derOf(own), failure, () => {
      const stack = ssl.SSL_get_peer_cert_chain(this.#session);
      const others = Array.from({ length: Math.max(0, ssl.OPENSSL_sk_num(stack)) }, (_, at) =>
        ssl.OPENSSL_sk_value(stack, at),
      );
      // On a client, the stack has the server's own certificate, too.
      return [own, ...others.filter((each) => each !== own)].map((each) => this.#derOf(each));
    });
  }

  #derOf(certificate: Pointer): Buffer {
    const ssl = this.#ssl;
    const { outlet } = this.#bench;
    assert(ssl.i2d_X509_bio(outlet, certificate) === 1, 'a certificate that was parsed can be written');
    const der = areaOf(ssl.BIO_ctrl_pending(outlet));
    ssl.BIO_read(outlet, der.address, der.bytes.length);
    return der.bytes;
  }

  free(): void {
    this.#ssl.SSL_free(this.#session);
    this.#session = 0;
  }
}

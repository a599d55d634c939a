/**
 * Connections between nodes on which both sides prove that they know the cluster's secret, before the side that was dialled looks at
 * what the other one wants:
 *
 *   dialled by A                                               accepted by B
 *   hello, marked "can prove"                      ────────>
 *                                                  <────────   challenge: nonce of B
 *   proof: nonce of A, HMAC(dialled, nonces, hello) ───────>
 *                                                  <────────   proof: HMAC(accepted, nonces, hello); then the answer to the hello
 *
 * Challenge and proof are: magic u32 "FMCH" or "FMPR" | length u32 of what follows | nonce and HMAC-SHA256, 32 bytes each.
 * Nonces are new on every connection, so nothing can be replayed; the HMAC covers the hello, which says who calls whom and for
 * what. Who knows no secret, or another one, answers the hello at once, or marks none: such a connection goes on unproven unless this node is
 * strict, or its `PeerGate` refuses the other side. So does one with a version that knows nothing of proofs, which takes no notice of the mark.
 *
 * What is sent afterwards is neither secret nor sealed: whoever is on the path can read and change it.
 */
import { randomBytes } from 'node:crypto';
import type { Connection, Ends, Listener, Network } from '../../base/network.ts';
import { type ClusterSecret, NONCE_BYTES, type Nonces, PROOF_BYTES, type ProvingSide } from './cluster-secret.ts';
import { encodeAnswer, HandshakeReader, HELLO_MARK_AT, PROTOCOL_VERSION_MAX, Verdict } from './handshake.ts';

const CHALLENGE_MAGIC = 0x48434d46;
const PROOF_MAGIC = 0x52504d46;
const PREFIX_BYTES = 8;
const NO_BYTES = Buffer.alloc(0);
const nothing = (): void => undefined;

const UNPROVEN = 'the nodes of this cluster know a secret, and the caller has not shown that it does';
const WRONG_SECRET = 'the caller has another secret than the nodes of this cluster';

/**
 * Judges the other side of a connection that has proven nothing. Undefined admits it at once; the promise resolves with null to admit it,
 * or with the reason of a refusal. `side` is this node's.
 */
export type PeerGate = (ends: Ends, side: ProvingSide) => Promise<string | null> | undefined;

export class ProvingNetwork implements Network {
  readonly #network: Network;
  readonly #secret: ClusterSecret;
  readonly #gate: PeerGate | undefined;

  constructor(network: Network, secret: ClusterSecret, gate?: PeerGate) {
    this.#network = network;
    this.#secret = secret;
    this.#gate = gate;
  }

  listen(host: string, port: number, onConnection: (connection: Connection) => void): Promise<Listener> {
    return this.#network.listen(host, port, (connection) =>
      onConnection(connection.isProven ? connection : new AcceptedConnection(connection, this.#secret, this.#gate)),
    );
  }

  connect(host: string, port: number): Connection {
    return new DialledConnection(this.#network.connect(host, port), this.#secret, this.#gate, host, port);
  }
}

/** Both ends: the connection itself, but for what comes in before it is open. */
abstract class ProvingConnection implements Connection {
  protected readonly inner: Connection;
  protected readonly secret: ClusterSecret;
  /** What has come in and is not understood yet. */
  protected bytes: Buffer = NO_BYTES;
  readonly #gate: PeerGate | undefined;
  #onData: (chunk: Buffer) => void = nothing;
  #isOpen = false;
  #isProven = false;
  #isAtGate = false;
  #hasEnded = false;
  onClose: (error: Error | null) => void = nothing;

  constructor(inner: Connection, secret: ClusterSecret, gate: PeerGate | undefined) {
    this.inner = inner;
    this.secret = secret;
    this.#gate = gate;
    inner.onData = (chunk) => {
      this.bytes = this.bytes.length === 0 ? chunk : Buffer.concat([this.bytes, chunk]);
      if (!this.#isAtGate) this.received();
    };
    inner.onClose = (error) => {
      this.#hasEnded = true;
      this.onClose(error);
    };
  }

  /** Looks at `bytes`. */
  protected abstract received(): void;

  get isProven(): boolean {
    return this.#isProven;
  }

  get onData(): (chunk: Buffer) => void {
    return this.#onData;
  }

  set onData(handler: (chunk: Buffer) => void) {
    this.#onData = handler;
    if (this.#isOpen) this.inner.onData = handler;
  }

  get onConnect(): () => void {
    return this.inner.onConnect;
  }

  set onConnect(handler: () => void) {
    this.inner.onConnect = handler;
  }

  get onDrain(): () => void {
    return this.inner.onDrain;
  }

  set onDrain(handler: () => void) {
    this.inner.onDrain = handler;
  }

  get bytesQueued(): number {
    return this.inner.bytesQueued;
  }

  get remote(): string {
    return this.inner.remote;
  }

  get remoteIp(): string | undefined {
    return this.inner.remoteIp;
  }

  write(bytes: Uint8Array): boolean {
    return this.inner.write(bytes);
  }

  pause(): void {
    this.inner.pause();
  }

  resume(): void {
    this.inner.resume();
  }

  end(): void {
    this.inner.end();
  }

  destroy(error?: Error): void {
    this.#hasEnded = true;
    this.inner.destroy(error);
  }

  /** As `open`, if the gate admits the other side. The owner hears nothing before that, and nothing more is read meanwhile. */
  protected openUnproven(side: ProvingSide, refuse: (reason: string) => void): void {
    const { ends } = this.inner;
    const verdict = ends === undefined ? undefined : this.#gate?.(ends, side);
    if (verdict === undefined) {
      this.open(false);
      return;
    }
    this.#isAtGate = true;
    this.inner.pause();
    void verdict.then((refusal) => {
      if (this.#hasEnded) return;
      this.inner.resume();
      // The node may have become strict meanwhile.
      if (refusal !== null || this.secret.isStrict) refuse(refusal ?? UNPROVEN);
      else this.open(false);
    });
  }

  /** From now on what comes in is the owner's, beginning with what is there. */
  protected open(isProven: boolean): void {
    this.#isOpen = true;
    this.#isProven = isProven;
    const { bytes } = this;
    this.bytes = NO_BYTES;
    this.inner.onData = this.#onData;
    if (bytes.length > 0) this.#onData(bytes);
  }

  /** Takes a message of that magic and length from the front of `bytes`: null while it is not whole. */
  protected take(length: number): Buffer | null {
    const end = PREFIX_BYTES + length;
    if (this.bytes.length < end) return null;
    const message = this.bytes.subarray(PREFIX_BYTES, end);
    this.bytes = this.bytes.subarray(end);
    return message;
  }

  protected get magic(): number {
    return this.bytes.length < 4 ? 0 : this.bytes.readUInt32LE(0);
  }
}

class DialledConnection extends ProvingConnection {
  readonly #host: string;
  readonly #port: number;
  #hello: Uint8Array | null = null;
  #nonces: Nonces | null = null;

  constructor(inner: Connection, secret: ClusterSecret, gate: PeerGate | undefined, host: string, port: number) {
    super(inner, secret, gate);
    this.#host = host;
    this.#port = port;
  }

  /** The first message is the hello, whole. */
  override write(bytes: Uint8Array): boolean {
    if (this.#hello !== null || !this.secret.isUsed) return super.write(bytes);
    const hello = Buffer.from(bytes);
    hello[HELLO_MARK_AT] = 1;
    this.#hello = hello;
    return super.write(hello);
  }

  protected received(): void {
    if (this.bytes.length < 4) return;
    if (this.#nonces === null && this.magic === CHALLENGE_MAGIC) this.#challenged();
    else if (this.#nonces !== null && this.magic === PROOF_MAGIC) this.#provenTo(this.#nonces);
    else this.#unproven();
  }

  #challenged(): void {
    const hello = this.#hello;
    const accepted = this.take(NONCE_BYTES);
    if (accepted === null) return;
    if (hello === null) {
      this.destroy(new Error('the other side asks for a proof that was not offered'));
      return;
    }
    const nonces = { dialled: randomBytes(NONCE_BYTES), accepted: Buffer.from(accepted) };
    this.#nonces = nonces;
    super.write(message(PROOF_MAGIC, [nonces.dialled, this.secret.proof('dialled', nonces, hello)]));
    if (this.bytes.length > 0) this.received();
  }

  #provenTo(nonces: Nonces): void {
    const proof = this.take(PROOF_BYTES);
    if (proof === null) return;
    const isProven = this.secret.isProof(proof, 'accepted', nonces, this.#hello ?? NO_BYTES);
    this.secret.answered(this.#host, this.#port, isProven);
    if (isProven) this.open(true);
    else this.destroy(new Error('the node there has another secret than this one'));
  }

  /** The answer to the hello, without a proof: of a node that knows no secret, or one that refuses this one. */
  #unproven(): void {
    const reader = HandshakeReader.forAnswer();
    if (reader.push(this.bytes) === 'partial') return;
    this.secret.answered(this.#host, this.#port, false);
    const answer = reader.answer();
    if (!this.secret.isStrict) {
      // A refusal lets nobody in, and its sender has closed the socket by which the gate would know it.
      if (answer?.verdict !== Verdict.accepted) this.open(false);
      else this.openUnproven('dialled', (refusal) => this.destroy(new Error(refusal)));
      return;
    }
    const reason = answer?.reason ?? '';
    const text = reason === '' ? 'it does not know the secret of this cluster' : `refused: ${reason}`;
    this.destroy(new Error(text));
  }
}

class AcceptedConnection extends ProvingConnection {
  #hello: Buffer | null = null;
  #nonce: Buffer = NO_BYTES;

  protected received(): void {
    if (this.#hello === null) this.#greeted();
    else this.#answered(this.#hello);
  }

  #greeted(): void {
    const reader = HandshakeReader.forHello();
    const state = reader.push(this.bytes);
    if (state === 'partial') return;
    const isWhole = state === 'whole' && reader.rest.length === 0;
    // The owner refuses what is no hello.
    if (!isWhole) this.open(false);
    else if (this.secret.isUsed && this.bytes[HELLO_MARK_AT] === 1) {
      this.#hello = this.bytes;
      this.bytes = NO_BYTES;
      this.#nonce = randomBytes(NONCE_BYTES);
      this.write(message(CHALLENGE_MAGIC, [this.#nonce]));
    } else if (this.secret.isStrict) this.#refuse(UNPROVEN);
    else this.#goOnUnproven();
  }

  #goOnUnproven(): void {
    this.openUnproven('accepted', (refusal) => this.#refuse(refusal, Verdict.declined));
  }

  #answered(hello: Buffer): void {
    if (this.bytes.length < 4) return;
    const given = this.magic === PROOF_MAGIC ? this.take(NONCE_BYTES + PROOF_BYTES) : NO_BYTES;
    if (given === null) return;
    const nonces = { dialled: given.subarray(0, NONCE_BYTES), accepted: this.#nonce };
    const isProven = this.secret.isProof(given.subarray(NONCE_BYTES), 'dialled', nonces, hello);
    if (!isProven && this.secret.isStrict) {
      this.#refuse(WRONG_SECRET);
      return;
    }
    if (isProven) this.write(message(PROOF_MAGIC, [this.secret.proof('accepted', nonces, hello)]));
    this.bytes = Buffer.concat([hello, this.bytes]);
    if (isProven) this.open(true);
    else this.#goOnUnproven();
  }

  /** In words that all versions understand. The owner closes what does not go on (it waits for a hello). */
  #refuse(reason: string, verdict: Verdict = Verdict.unproven): void {
    this.inner.onData = nothing;
    this.write(encodeAnswer({ verdict, version: PROTOCOL_VERSION_MAX, node: 0, epoch: 0, reason }));
    this.end();
  }
}

function message(magic: number, parts: readonly Uint8Array[]): Buffer {
  const head = Buffer.alloc(PREFIX_BYTES);
  head.writeUInt32LE(magic, 0);
  head.writeUInt32LE(
    parts.reduce((sum, part) => sum + part.length, 0),
    4,
  );
  return Buffer.concat([head, ...parts]);
}

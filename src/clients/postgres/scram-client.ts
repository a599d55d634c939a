/** The client's side of SCRAM-SHA-256 (RFC 5802, RFC 7677), without channel binding. One exchange. */
import { createHash, createHmac, pbkdf2Sync, randomBytes } from 'node:crypto';
import { zeroEnded } from '../../pg/server/wire-messages.ts';

const NONCE_BYTES = 18;
const KEY_BYTES = 32;
/** No channel binding. */
const HEADER = 'n,,';
/** PostgreSQL's documentation, "SASL Authentication". */
const REQUEST = { sasl: 10, saslContinue: 11, saslFinal: 12 } as const;

export class ScramClient {
  readonly #password: string;
  readonly #bare = `n=,r=${randomBytes(NONCE_BYTES).toString('base64')}`;
  #serverSignature = '';

  constructor(password: string) {
    this.#password = password;
  }

  /** The response to an authentication request, if one is due. Throws when the server is not to be trusted. */
  respond(request: Buffer): Buffer | null {
    const kind = request.readInt32BE(0);
    const text = request.toString('utf8', 4);
    if (kind === REQUEST.sasl) return this.#first();
    if (kind === REQUEST.saslContinue) return Buffer.from(this.#last(text));
    if (kind !== REQUEST.saslFinal) throw new Error(`the server asks for an authentication of the kind ${kind}`);
    if (text !== `v=${this.#serverSignature}`) throw new Error('the server does not know the password either');
    return null;
  }

  /** The first message. PostgreSQL takes the user's name from the startup message. */
  #first(): Buffer {
    const first = Buffer.from(HEADER + this.#bare);
    const length = Buffer.alloc(4);
    length.writeInt32BE(first.length);
    return Buffer.concat([zeroEnded('SCRAM-SHA-256'), length, first]);
  }

  /** The last message, which proves that the password is known. Throws when the server's is no message of SCRAM. */
  #last(serverFirst: string): string {
    const match = /^r=([^,]+),s=([^,]+),i=(\d+)$/.exec(serverFirst);
    if (match === null) throw new Error('the server does not speak SCRAM');
    const [, nonce, salt, iterations] = match as unknown as [string, string, string, string];
    const salted = pbkdf2Sync(this.#password, Buffer.from(salt, 'base64'), Number(iterations), KEY_BYTES, 'sha256');
    const unproven = `c=${Buffer.from(HEADER).toString('base64')},r=${nonce}`;
    const exchange = `${this.#bare},${serverFirst},${unproven}`;
    const clientKey = hmac(salted, 'Client Key');
    const signature = hmac(createHash('sha256').update(clientKey).digest(), exchange);
    const proof = clientKey.map((byte, index) => byte ^ (signature[index] as number));
    this.#serverSignature = hmac(hmac(salted, 'Server Key'), exchange).toString('base64');
    return `${unproven},p=${Buffer.from(proof).toString('base64')}`;
  }
}

function hmac(key: Buffer, text: string): Buffer {
  return createHmac('sha256', key).update(text).digest();
}

/** What a side of TLS shows, trusts and allows, said once for Node's TLS and for OpenSSL's own functions. */
import { constants } from 'node:crypto';
import tls, { createSecureContext, type SecureContext } from 'node:tls';
import { addressOf, callbackOf, lastError, openssl, type Pointer } from './openssl.ts';

/** All as PEM. */
export interface TlsSettings {
  /** With its intermediates behind it. */
  readonly certificate: Buffer;
  readonly key: Buffer;
  /** Whose certificates the other side may show. Without it, none is asked for. */
  readonly trusted?: Buffer | undefined;
}

const SESSION_CONTEXT = 'folkmoot';
const VERSION_MIN = { name: 'TLSv1.2', number: constants.TLS1_2_VERSION } as const;
/** OpenSSL's macros are calls of `SSL_CTX_ctrl` with these numbers. */
const Control = { mode: 33, readAhead: 41, sessionCacheMode: 44, addChainCertificate: 89, versionMin: 123 } as const;
/** An idle connection holds no buffers then, which are 34 KB. */
const SSL_MODE_RELEASE_BUFFERS = 0x10;
/** Sent or received, as in Node's TLS: no decompressor is to get a stranger's bytes. */
const SSL_OP_NO_CERTIFICATE_COMPRESSION = 2 ** 32 + 2 ** 33;
const SSL_SESS_CACHE_OFF = 0;
const SSL_VERIFY_PEER = 1;

const unused = new FinalizationRegistry<Pointer>((context) => openssl().SSL_CTX_free(context));
let goOnAfterFailure: unknown;

export class TlsContext {
  readonly #settings: TlsSettings;
  readonly forNode: SecureContext;
  #forOpenSsl: Pointer | undefined;

  /** Throws where OpenSSL refuses the settings. It parses them, which holds the event loop for milliseconds. */
  constructor(settings: TlsSettings) {
    const { certificate, key, trusted } = settings;
    this.#settings = settings;
    this.forNode = createSecureContext({
      cert: certificate,
      key,
      minVersion: VERSION_MIN.name,
      secureOptions: optionsOf(settings),
      ...(trusted === undefined ? {} : { ca: trusted, sessionIdContext: SESSION_CONTEXT }),
    });
  }

  get asksForCertificate(): boolean {
    return this.#settings.trusted !== undefined;
  }

  /** An `SSL_CTX`. Each session holds it for itself. */
  get forOpenSsl(): Pointer {
    if (this.#forOpenSsl === undefined) {
      const ssl = openssl();
      const context = succeeded(ssl.SSL_CTX_new(ssl.TLS_method()));
      unused.register(this, context);
      allow(context, this.#settings);
      show(context, this.#settings);
      if (this.#settings.trusted !== undefined) trust(context, this.#settings.trusted);
      this.#forOpenSsl = context;
    }
    return this.#forOpenSsl;
  }
}

/** A resumed session has lost the intermediates of its client, which may be revoked later. A renegotiated one may have another client. */
function optionsOf({ trusted }: TlsSettings): number {
  return constants.SSL_OP_NO_RENEGOTIATION | (trusted === undefined ? 0 : constants.SSL_OP_NO_TICKET);
}

function allow(context: Pointer, settings: TlsSettings): void {
  const ssl = openssl();
  ssl.SSL_CTX_set_options(context, optionsOf(settings) + SSL_OP_NO_CERTIFICATE_COMPRESSION);
  succeeded(ssl.SSL_CTX_ctrl(context, Control.versionMin, VERSION_MIN.number, 0));
  ssl.SSL_CTX_ctrl(context, Control.mode, SSL_MODE_RELEASE_BUFFERS, 0);
  ssl.SSL_CTX_ctrl(context, Control.readAhead, 1, 0);
  ssl.SSL_CTX_ctrl(context, Control.sessionCacheMode, SSL_SESS_CACHE_OFF, 0);
  // Node's list has the suites of TLS 1.3 among the older ciphers, and follows `--tls-cipher-list`.
  const { suites, older } = Object.groupBy(tls.DEFAULT_CIPHERS.split(':'), (name) =>
    /^!?TLS_/.test(name) ? 'suites' : 'older',
  );
  if (suites !== undefined) succeeded(ssl.SSL_CTX_set_ciphersuites(context, suites.join(':')));
  if (older !== undefined) succeeded(ssl.SSL_CTX_set_cipher_list(context, older.join(':')));
  else succeeded(ssl.SSL_CTX_ctrl(context, Control.versionMin, constants.TLS1_3_VERSION, 0));
}

function show(context: Pointer, { certificate, key }: TlsSettings): void {
  const ssl = openssl();
  eachCertificate(certificate, (each, index) =>
    succeeded(
      index === 0
        ? ssl.SSL_CTX_use_certificate(context, each)
        : ssl.SSL_CTX_ctrl(context, Control.addChainCertificate, 1, each),
    ),
  );
  reading(key, (source) => {
    const parsed = succeeded(ssl.PEM_read_bio_PrivateKey(source, 0, 0, ''));
    const result = ssl.SSL_CTX_use_PrivateKey(context, parsed);
    ssl.EVP_PKEY_free(parsed);
    succeeded(result);
  });
}

function trust(context: Pointer, trusted: Buffer): void {
  const ssl = openssl();
  eachCertificate(trusted, (each) => {
    succeeded(ssl.X509_STORE_add_cert(ssl.SSL_CTX_get_cert_store(context), each));
    succeeded(ssl.SSL_CTX_add_client_CA(context, each));
  });
  // OpenSSL keeps the failure for `SSL_get_verify_result`.
  goOnAfterFailure ??= callbackOf(['int', 'uintptr_t'], () => 1);
  ssl.SSL_CTX_set_verify(context, SSL_VERIFY_PEER, goOnAfterFailure);
  succeeded(ssl.SSL_CTX_set_session_id_context(context, SESSION_CONTEXT, SESSION_CONTEXT.length));
  succeeded(ssl.SSL_CTX_set_num_tickets(context, 0));
}

function eachCertificate(pem: Buffer, use: (certificate: Pointer, index: number) => void): void {
  const ssl = openssl();
  reading(pem, (source) => {
    for (let index = 0; ; index += 1) {
      const certificate = ssl.PEM_read_bio_X509_AUX(source, 0, 0, '');
      if (certificate === 0) break;
      try {
        use(certificate, index);
      } finally {
        ssl.X509_free(certificate);
      }
    }
  });
}

function reading(bytes: Buffer, read: (source: Pointer) => void): void {
  const ssl = openssl();
  const source = succeeded(ssl.BIO_new(ssl.BIO_s_mem()));
  try {
    succeeded(ssl.BIO_write(source, addressOf(bytes), bytes.length));
    read(source);
  } finally {
    ssl.BIO_free(source);
    // The end of a PEM text is an error, too.
    ssl.ERR_clear_error();
  }
}

function succeeded(result: number): number {
  if (result <= 0) throw lastError('TLS cannot be set up');
  return result;
}

/** The functions of the OpenSSL 3 that Node.js carries and exports. A pointer is a number here, and 0 is none. */
import { koffi } from './linux.ts';

export type Pointer = number;

/** `P` stands for a pointer. */
const SIGNATURES = {
  BIO_s_mem: 'P ()',
  BIO_new: 'P (P)',
  BIO_up_ref: 'int (P)',
  BIO_free: 'int (P)',
  BIO_write: 'int (P, P, int)',
  BIO_read: 'int (P, P, int)',
  BIO_ctrl: 'long (P, int, long, P)',
  BIO_ctrl_pending: 'size_t (P)',
  ERR_peek_last_error: 'unsigned long ()',
  ERR_clear_error: 'void ()',
  ERR_reason_error_string: 'const char *(unsigned long)',
  EVP_PKEY_free: 'void (P)',
  OPENSSL_sk_num: 'int (P)',
  OPENSSL_sk_value: 'P (P, int)',
  PEM_read_bio_PrivateKey: 'P (P, P, P, const char *)',
  PEM_read_bio_X509_AUX: 'P (P, P, P, const char *)',
  i2d_X509_bio: 'int (P, P)',
  X509_free: 'void (P)',
  X509_STORE_add_cert: 'int (P, P)',
  X509_verify_cert_error_string: 'const char *(long)',
  TLS_method: 'P ()',
  SSL_CTX_new: 'P (P)',
  SSL_CTX_free: 'void (P)',
  SSL_CTX_ctrl: 'long (P, int, long, P)',
  SSL_CTX_set_options: 'uint64_t (P, uint64_t)',
  SSL_CTX_set_cipher_list: 'int (P, const char *)',
  SSL_CTX_set_ciphersuites: 'int (P, const char *)',
  SSL_CTX_set_num_tickets: 'int (P, size_t)',
  SSL_CTX_set_session_id_context: 'int (P, const char *, unsigned int)',
  SSL_CTX_set_verify: 'void (P, int, void *)',
  SSL_CTX_set_alpn_select_cb: 'void (P, void *, P)',
  SSL_CTX_use_certificate: 'int (P, P)',
  SSL_CTX_use_PrivateKey: 'int (P, P)',
  SSL_CTX_get_cert_store: 'P (P)',
  SSL_CTX_add_client_CA: 'int (P, P)',
  SSL_select_next_proto: 'int (P, P, P, unsigned int, P, unsigned int)',
  SSL_new: 'P (P)',
  SSL_free: 'void (P)',
  SSL_set_bio: 'void (P, P, P)',
  SSL_set_accept_state: 'void (P)',
  SSL_set_connect_state: 'void (P)',
  SSL_is_init_finished: 'int (P)',
  SSL_read: 'int (P, P, int)',
  SSL_write: 'int (P, const void *, int)',
  SSL_want: 'int (P)',
  SSL_shutdown: 'int (P)',
  SSL_get_shutdown: 'int (P)',
  SSL_get_verify_result: 'long (P)',
  SSL_get0_peer_certificate: 'P (P)',
  SSL_get_peer_cert_chain: 'P (P)',
  SSL_get_version: 'const char *(P)',
  SSL_get_current_cipher: 'P (P)',
  SSL_CIPHER_get_name: 'const char *(P)',
} as const;

export type OpenSsl = {
  readonly [Name in keyof typeof SIGNATURES]: (
    ...parameters: unknown[]
  ) => (typeof SIGNATURES)[Name] extends `const char *${string}` ? string | null : number;
};

let loaded: OpenSsl | undefined;

/** Throws where this build of Node.js does not export them. */
export function openssl(): OpenSsl {
  if (loaded !== undefined) return loaded;
  const library = koffi().load(null);
  const functions = Object.entries(SIGNATURES).map(([name, signature]) => [
    name,
    library.func(signature.replace(/\bP\b/g, 'uintptr_t').replace('(', `${name}(`)),
  ]);
  loaded = Object.fromEntries(functions) as OpenSsl;
  return loaded;
}

/** A function that OpenSSL can call, for the life of the process. It must not throw. */
export function callbackOf(parameters: string[], callback: (...parameters: number[]) => number): unknown {
  return koffi().register(callback, koffi().pointer(koffi().proto('int', parameters)));
}

/** Also empties the thread's queue of errors, in which Node.js would take them for its own. */
export function lastError(doing: string): Error {
  const { ERR_peek_last_error, ERR_reason_error_string, ERR_clear_error } = openssl();
  const reason = ERR_reason_error_string(ERR_peek_last_error());
  ERR_clear_error();
  return Object.assign(new Error(`${doing}: ${reason ?? 'no reason is known'}`), { code: 'EPROTO' });
}

/** It holds for as long as the bytes are referred to. */
export function addressOf(bytes: Uint8Array): Pointer {
  return Number(koffi().address(bytes));
}

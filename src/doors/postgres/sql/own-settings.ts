/** The gateway's own settings. PostgreSQL stores any value under these names, so the gateway has to judge them. */
import type { PoolMode } from '../pool/kinds.ts';

export const OWN_PREFIX = 'folkmoot.';
export const POOL_MODE = 'folkmoot.pool_mode';
export const CAUSAL_READS = 'folkmoot.causal_reads';
/** Where a role or database sets it to an empty text, each session begins with its client's address in it. */
export const CLIENT_ADDRESS = 'folkmoot.client_addr';
/** They count only for a role or a database, and change no answer. */
export const POOL_LIMITS = ['folkmoot.pool_size', 'folkmoot.server_connections'];

/** Null for a value that is none. */
export function modeOf(value: string): PoolMode | null {
  const mode = value.toLowerCase();
  return mode === 'session' || mode === 'transaction' ? mode : null;
}

/** As PostgreSQL reads a boolean, which takes any unique prefix. Null for a value that is none. */
export function flagOf(value: string): boolean | null {
  if (/^(?:t|tr|tru|true|y|ye|yes|on|1)$/i.test(value)) return true;
  return /^(?:f|fa|fal|fals|false|n|no|of|off|0)$/i.test(value) ? false : null;
}

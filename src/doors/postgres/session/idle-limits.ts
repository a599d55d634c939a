/** When a silent session is ended. PostgreSQL cannot tell for one that has no connection, so the gateway does. */
import { type Failure, idleSession } from '../errors.ts';
import type { SessionSettings } from './settings.ts';

const UNITS_MS: Readonly<Record<string, number>> = { us: 0.001, s: 1e3, min: 6e4, h: 36e5, d: 864e5 };

/** `ofRole`: idle_session_timeout as the role, the database or the server sets it. */
export function idleFailure(settings: SessionSettings, ofRole: string, idle_ms: number): Failure | null {
  const limit = settings.get('idle_session_timeout') ?? ofRole;
  if (limit === '0') return null;
  const limit_ms = Number.parseFloat(limit) * (UNITS_MS[limit.replace(/^[\d.\s]+/, '').trim()] ?? 1);
  return limit_ms > 0 && idle_ms > limit_ms ? idleSession() : null;
}

/** The time limits of a session that has no connection. PostgreSQL cannot enforce them there, so the gateway does. */
import { type Failure, idleSession, timedOutWaiting } from '../errors.ts';
import type { SessionSettings } from './settings.ts';

const UNITS_MS: Readonly<Record<string, number>> = { us: 0.001, s: 1e3, min: 6e4, h: 36e5, d: 864e5 };
/** A hand-over takes a few round trips, and must not fail the statement by which a client lifts a tiny timeout. */
const WAIT_MS_MIN = 100;

/** `ofRole`: idle_session_timeout as the role, the database or the server sets it. */
export function idleFailure(settings: SessionSettings, ofRole: string, idle_ms: number): Failure | null {
  return isOver(settings.get('idle_session_timeout') ?? ofRole, idle_ms) ? idleSession() : null;
}

/** For a statement that has not been sent yet. `ofRole`: the same for statement_timeout. */
export function waitFailure(settings: SessionSettings, ofRole: string, waited_ms: number): Failure | null {
  const isLate = waited_ms > WAIT_MS_MIN && isOver(settings.get('statement_timeout') ?? ofRole, waited_ms);
  return isLate ? timedOutWaiting() : null;
}

function isOver(limit: string, time_ms: number): boolean {
  if (limit === '0') return false;
  const limit_ms = Number.parseFloat(limit) * (UNITS_MS[limit.replace(/^[\d.\s]+/, '').trim()] ?? 1);
  return limit_ms > 0 && time_ms > limit_ms;
}

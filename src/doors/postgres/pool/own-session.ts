import { ownParameters } from '../../../postgres-rules/own-session.ts';
import type { Routes } from './routes.ts';

/** Start-up parameters of the gateway's own connections. */
export function ownSession({ view }: Routes): Map<string, string> {
  return new Map(Object.entries(ownParameters(view.majorVersion ?? 0)));
}

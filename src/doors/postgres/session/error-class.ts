import type { ErrorClass } from '../../common/request-monitor.ts';

/** By SQLSTATE, or else by its class. */
const CLASSES: Readonly<Record<string, ErrorClass>> = {
  '08007': 'unknown_outcome',
  '28': 'denied',
  '42501': 'denied',
  '53': 'overloaded',
  '57P01': 'unavailable',
  '57P02': 'unavailable',
  '57P03': 'unavailable',
  '58': 'internal',
  XX: 'internal',
};

export function errorClassOf(sqlState: string): ErrorClass {
  return CLASSES[sqlState] ?? CLASSES[sqlState.slice(0, 2)] ?? 'client';
}

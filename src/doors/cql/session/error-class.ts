import type { ErrorClass } from '../../common/request-monitor.ts';
import { ErrorCode } from '../errors.ts';

const CLASSES: Partial<Record<ErrorCode, ErrorClass>> = {
  [ErrorCode.badCredentials]: 'denied',
  [ErrorCode.unauthorized]: 'denied',
  [ErrorCode.unavailable]: 'unavailable',
  [ErrorCode.isBootstrapping]: 'unavailable',
  [ErrorCode.readTimeout]: 'unavailable',
  [ErrorCode.truncateError]: 'unavailable',
  [ErrorCode.overloaded]: 'overloaded',
  [ErrorCode.writeTimeout]: 'unknown_outcome',
  [ErrorCode.casWriteUnknown]: 'unknown_outcome',
  [ErrorCode.serverError]: 'internal',
};

export function errorClassOf(code: ErrorCode): ErrorClass {
  return CLASSES[code] ?? 'client';
}

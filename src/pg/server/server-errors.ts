/** Why an operation on the local server was refused. */
import { FolkmootError } from '../../base/errors.ts';
import { isNotReady } from './replay.ts';

export function stopped(): FolkmootError {
  return conflict('the PostgreSQL server of this node was stopped meanwhile', 'Start it again.');
}

export function conflict(text: string, cure: string): FolkmootError {
  return new FolkmootError('CONFLICT', text, cure);
}

export function asNotReady(error: unknown): unknown {
  return isNotReady(error) ? notReady(error) : error;
}

export function notReady(cause?: unknown): FolkmootError {
  return new FolkmootError('NOT_READY', 'the PostgreSQL server of this node takes no connections yet', 'Try again.', {
    cause,
  });
}

/**
 * DISCARD ALL takes a client's start-up settings from a shared backend. It cannot stand in one query with the statements that set them
 * again, but it can in one request of the extended protocol: there it still commits by itself, and PostgreSQL passes over the rest if it fails.
 */
import { NO_TEXT, parseMessage, runMessages, SYNC } from '../protocol/messages.ts';
import { SessionSettings } from './settings.ts';

/** Between two transactions the client has no portal that this could replace. */
const RUN = runMessages('');

const endings = new WeakMap<SessionSettings, Buffer | null>();

/** In place of the simple query `text`, on a backend that is quiet. Null where there is nothing to set, or that takes more than SET. */
export function discardRequest(text: Buffer, atStart: SessionSettings): Buffer | null {
  const ending = endings.getOrInsertComputed(atStart, endingFor);
  return ending === null || text.includes(0) ? null : Buffer.concat([...run(text), ending]);
}

function endingFor(atStart: SessionSettings): Buffer | null {
  const statements = atStart.statementsFrom(SessionSettings.none);
  // A SELECT needs an isolation level that a standby takes, and only a simple query can state one without a warning.
  if (statements.length === 0 || !statements.every((sql) => sql.startsWith('SET '))) return null;
  return Buffer.concat([...statements.flatMap((sql) => run(Buffer.from(sql))), SYNC]);
}

function run(text: Buffer): Buffer[] {
  return [parseMessage('', Buffer.concat([text, NO_TEXT])), RUN];
}

/** What a client is told when pinned clients have taken the connections that it waits for. */
import { type Failure, noSlots } from './errors.ts';
import type { PinReason } from './sql/statement-effects.ts';

const PINS: Readonly<Record<PinReason, readonly [cause: string, cure: string]>> = {
  temporary: ['a temporary table', 'Drop temporary tables after use, or create them ON COMMIT DROP.'],
  advisory: ['a session advisory lock', 'Release advisory locks after use, or take them with pg_advisory_xact_lock.'],
  hold: ['a cursor WITH HOLD', 'Close cursors after use.'],
  prepare: [
    "PREPARE, or a prepared statement with a literal such as 'now' or 'today'",
    'DEALLOCATE statements after use, and pass such literals as parameters.',
  ],
  role: ['SET SESSION AUTHORIZATION, or a setting made as another role', 'Use SET LOCAL, or reset it after use.'],
  load: ['LOAD', 'Put the library into session_preload_libraries.'],
  setting: [
    'set_config with a computed name, code that executes a statement that it is given, SET folkmoot.pool_mode, or a seed of random()',
    'Write the name into the statement or pass true for is_local, or run DISCARD ALL after use.',
  ],
  listen: ['LISTEN in another encoding than UTF-8', 'Listen with client_encoding UTF8.'],
  sequence: ['lastval() or currval() outside a transaction', 'Use INSERT ... RETURNING.'],
  unseen: ['a statement of more than 1 MiB', 'Pass large values as parameters.'],
  function: ['state that a function has left', 'Release what functions hold, or run DISCARD ALL after use.'],
};

/** `pins`: one for each pinned client, and at least one. Nothing of the statement was done. */
export function pinnedOut(pins: readonly PinReason[], waited_ms: number): Failure {
  const counts = new Map<PinReason, number>();
  for (const reason of pins) counts.set(reason, (counts.get(reason) ?? 0) + 1);
  const mostFirst = [...counts].sort(([, one], [, other]) => other - one);
  const causes = mostFirst.map(([reason, count]) => `${count} by ${PINS[reason][0]}`).join('; ');
  const cures = mostFirst.map(([reason]) => PINS[reason][1]).join(' ');
  return noSlots(
    `The server had no room for another connection for ${waited_ms} ms; nothing was done. Clients of this node are pinned to theirs: ${causes}.`,
    `${cures} Or make room: folkmoot pg set max_connections ..., and raise folkmoot.server_connections if that is set.`,
  );
}

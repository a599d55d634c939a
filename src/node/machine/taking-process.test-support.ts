/** A process behind a supervisor. It tells each client in which turn of its event loop it came. Its argument: `free`, `full` or `exhausted`. */
import { openSync } from 'node:fs';
import { socketCalls } from '../../base/link/socket-calls.ts';
import { SupervisorLink } from './supervisor-link.ts';

const state = process.argv[2];
let turn = 0;
function countTurns(): void {
  turn += 1;
  setImmediate(countTurns).unref();
}
countTurns();
socketCalls();
new SupervisorLink({ number: 2, wanted: 2, machine: 1 }).open('cql', {
  accept: (socket) => socket.end(String(turn)),
  hasRoom: () => state !== 'full',
});
try {
  while (state === 'exhausted') openSync('/dev/null', 'r');
} catch {
  // No descriptor is left.
}

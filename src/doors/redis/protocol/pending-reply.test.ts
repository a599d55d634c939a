import { afterEach, beforeEach, expect, test } from 'vitest';
import { startDoors, type TestDoors } from '../door.test-support.ts';

let doors: TestDoors;
beforeEach(async () => {
  doors = await startDoors();
});
afterEach(() => doors.stop());

test('an error is one line, whatever it repeats of what the client has sent', async () => {
  const client = await doors.single();
  while (/^-LOADING/.test(await client.raw('PING')));
  expect(await client.raw('HELLO', '3', 'AUTH', 'a', 'b', 'SET\r\n+OK')).toBe(
    "-ERR Syntax error in HELLO option 'SET  +OK'\r\n",
  );
  expect(await client.raw('PING')).toBe('+PONG\r\n');
});

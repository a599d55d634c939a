import { expect, test } from 'vitest';
import { Lobby } from './lobby.ts';

test('a crowd from one address pushes out its own; others push out who has waited longest', () => {
  const lobby = new Lobby();
  const closed: string[] = [];
  const enter = (name: string, address: string): void => lobby.enter({ destroy: () => closed.push(name) }, address);
  expect(lobby.makeRoomFor('a')).toBe(false);
  enter('slow', 'a');
  for (let i = 0; i < 100; i += 1) enter(`crowd ${i}`, 'b');
  for (const address of ['b', 'b', 'c', 'c']) lobby.makeRoomFor(address);
  expect(closed).toEqual(['crowd 0', 'crowd 1', 'slow', 'crowd 2']);
  expect(lobby.size).toBe(97);
});

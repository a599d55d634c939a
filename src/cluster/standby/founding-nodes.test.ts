import { expect, test } from 'vitest';
import { foundingNodes } from './founding-nodes.ts';

const NODES = [1, 2, 3].flatMap((id) => [{ id }, { id: id + 3, sibling: { machine: id, number: 2 } }]);
const foundersWithout = (...dead: number[]) => foundingNodes(NODES, 3, (id) => !dead.includes(id)).map(({ id }) => id);

test('new tablets are founded on a dead process only where its whole machine is down and is needed', () => {
  expect(foundersWithout(5)).toEqual([1, 4, 2, 3, 6]);
  expect(foundersWithout(5, 3, 6)).toEqual([1, 4, 2, 3, 6]);
});

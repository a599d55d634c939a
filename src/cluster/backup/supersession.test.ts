import { expect, test } from 'vitest';
import { noteSupersession } from './supersession.ts';

test('a mark that was seen before the role changed is not recorded', () => {
  const stored = new Map<string, unknown>();
  const records = { get: stored.get.bind(stored), put: stored.set.bind(stored) } as never;
  const note = { target: '/east', endpoint: '', mark: { clusterId: 'west', generation: 1, file: 'mark' } };
  noteSupersession(records, { ...note, steps: 1 }, { steps: 2 });
  expect(stored.size).toBe(0);
  noteSupersession(records, { ...note, steps: 2 }, { steps: 2 });
  expect(stored.size).toBe(1);
});

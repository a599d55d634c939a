import { expect, test } from 'vitest';
import type { GroupRecord } from './group-record.ts';
import { changeGroup, type GroupRequest } from './group-rules.ts';
import { Suspicion } from './suspicion.ts';

/** Node 1 was to hand over to node 2, and has ended otherwise than in order. */
function electionFor2(): GroupRecord {
  const voters = [1, 2, 3].map((node) => ({ node, name: `node${node}` }));
  const requests: GroupRequest[] = [
    { type: 'form', voters },
    { type: 'promoted', epoch: 1, node: 1, timeline: 1, fork: '0', parent: 0, systemIdentifier: '7' },
    { type: 'open', epoch: 1, node: 1 },
    { type: 'switchover', epoch: 1, target: 2 },
    { type: 'down', epoch: 1, node: 1, lastRecord: '' },
  ];
  return requests.reduce<GroupRecord | null>((record, request) => changed(record, request), null) as GroupRecord;
}

function changed(record: GroupRecord | null, request: GroupRequest): GroupRecord {
  const after = changeGroup(record, request, 0);
  if (after === null || typeof after === 'string') throw new Error(String(after));
  return after;
}

test('a wanted primary that lives and does not answer is not waited for without end', () => {
  let record = electionFor2();
  expect(record).toMatchObject({ phase: 'recruiting', target: 2 });
  for (const node of [1, 3]) record = changed(record, { type: 'pledge', epoch: 2, node, dataEpoch: 1, lsn: `${node}` });
  expect(record.phase).toBe('recruiting');
  const suspicion = new Suspicion();
  const look = (now_ms: number) => suspicion.look(now_ms, record, () => true);
  expect(look(10_000)).toBeNull();
  expect(look(11_000)).toBeNull();
  const request = look(13_000);
  expect(request).not.toBeNull();
  record = changed(record, request as GroupRequest);
  expect(record).toMatchObject({ phase: 'promoting', primary: 3 });
  // Nobody who lives is considered dead later.
  expect(look(100_000)).toBeNull();
});

test('a dead primary is suspected at once, and a dead successor of it', () => {
  const suspicion = new Suspicion();
  const record = electionFor2();
  expect(suspicion.look(0, record, (node) => node !== 2)).toMatchObject({ node: 2, successor: 1 });
  const serving: GroupRecord = { ...record, epoch: 3, phase: 'serving', primary: 3 };
  expect(suspicion.look(0, serving, (node) => node === 2)).toMatchObject({ epoch: 3, node: 3, successor: 2 });
});

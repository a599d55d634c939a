import { expect, test } from 'vitest';
import type { Held, MemberReport } from '../group-calls.ts';
import type { GroupRecord } from '../group-record.ts';
import { changeGroup } from '../group-rules.ts';
import { isHeldElsewhere, whyNotReplaced } from './last-copy.ts';

const voters = [1, 2, 3].map((node) => ({ node, name: `node${node}` }));
const record = changeGroup(null, { type: 'form', voters }, 0) as GroupRecord;
const down = (held?: Held): MemberReport => ({ role: 'down', replayed: '0', note: '', ...(held && { held }) });
const standby = (replayed: string): MemberReport => ({ role: 'standby', replayed, note: '' });

/** Whether node 2 or 3 may delete what it has, when the other one reports that. */
function mayGiveUp(self: 2 | 3, lsn: string, other: MemberReport | null): boolean {
  const report = (node: number) => (node === 1 ? { ...standby('999'), role: 'primary' as const } : other);
  return isHeldElsewhere(record, self, { epoch: 1, lsn }, report);
}

test('of two standbys that both need a copy and have no room for it, one keeps what it has', () => {
  for (const [of2, of3] of [
    ['10', '10'],
    ['9', '10'],
    ['10', '9'],
  ] as const) {
    const may2 = mayGiveUp(2, of2, down({ epoch: 1, lsn: of3 }));
    const may3 = mayGiveUp(3, of3, down({ epoch: 1, lsn: of2 }));
    expect([may2, may3].filter(Boolean), `${of2} and ${of3}`).toHaveLength(1);
    // The one with more stays.
    if (of2 !== of3) expect(may2).toBe(Number(of2) < Number(of3));
  }
});

test('what only the primary has besides is not deleted', () => {
  expect(mayGiveUp(2, '10', null)).toBe(false);
  expect(mayGiveUp(2, '10', down())).toBe(false);
  expect(mayGiveUp(2, '10', standby('9'))).toBe(false);
  expect(mayGiveUp(2, '10', standby('10'))).toBe(true);
  // Data of another history.
  expect(mayGiveUp(2, '10', down({ epoch: 0, lsn: '20' }))).toBe(false);
});

test('an operator can give it up also where the group cannot open without the copy', () => {
  const opening = { ...record, phase: 'opening' } as const;
  expect(whyNotReplaced(opening, 2, { epoch: 1, lsn: '10' })).toBe('');
  expect(whyNotReplaced({ ...record, phase: 'serving' }, 2, null)).toBe('');
  // Nobody has decided on a copy, or that was for another primary.
  expect(whyNotReplaced(opening, 2, null)).toMatch(/does not serve/);
  expect(whyNotReplaced(opening, 2, { epoch: 0, lsn: '10' })).toMatch(/does not serve/);
  expect(whyNotReplaced({ ...record, phase: 'serving' }, 1, null)).toMatch(/is the primary/);
});

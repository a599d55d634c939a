/**
 * The chain gets an epoch only when its primary reports the promotion, and loses it when another history is continued. Data of
 * such an epoch can still win an election. So the record keeps, from the moment of each choice until the group serves, where the
 * chosen server stood: a server beyond that place has to be rewound.
 */
import { CHAIN_MAX, type Choice, type EpochStart, type GroupRecord, type Pledge } from './group-record.ts';
import { isRestoreDue } from './restore.ts';
import { upgradeDue } from './upgrade.ts';

/** For a record whose primary has just been chosen by that pledge. A promotion that replaces the data continues nothing. */
export function withChoice(record: GroupRecord, { dataEpoch, lsn }: Pledge): GroupRecord {
  if (upgradeDue(record) !== 0 || isRestoreDue(record)) return record;
  const choice = { epoch: record.epoch, parent: dataEpoch, fork: lsn };
  return { ...record, choices: [...(record.choices ?? []), choice].slice(-CHAIN_MAX) };
}

/** The chain up to and including that epoch. */
export function chainUpTo(record: GroupRecord, epoch: number): EpochStart[] {
  const known = record.chain.filter((start) => start.epoch <= epoch);
  const choice = record.choices?.find((each) => each.epoch === epoch);
  if (choice === undefined || known.length === 0 || known.at(-1)?.epoch === epoch) return known;
  return [...chainUpTo(record, choice.parent), { epoch, timeline: 0, fork: choice.fork }];
}

/** That of the server which is being promoted; null when there is none. */
export function currentChoice({ epoch, phase, choices }: GroupRecord): Choice | null {
  const last = choices?.at(-1);
  return phase === 'promoting' && last?.epoch === epoch ? last : null;
}

/** During a promotion: the pledges of the others whose data is a beginning of the chosen server's. */
export function earlyFollowers(record: GroupRecord): readonly Pledge[] {
  const parent = currentChoice(record)?.parent;
  return record.pledges.filter(({ node, dataEpoch }) => node !== record.primary && dataEpoch === parent);
}

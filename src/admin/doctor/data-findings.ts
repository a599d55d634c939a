/** Findings about PostgreSQL. */

import { count } from '../../base/count.ts';
import { shellLine } from '../../base/shell-line.ts';
import { knownLag_bytes, type PostgresGroupStatus, type PostgresStatus, postgresGroupsOf } from '../cluster-status.ts';
import type { Checkup, Finding } from './checkup.ts';
import { extensionFindings, SWITCHOVER_LOSS } from './extension-findings.ts';
import { transactionFindings } from './transaction-findings.ts';

const STANDBY_LAG_BYTES_MAX = 256e6;
/** For so long after the start of a node, a standby may still be on its way to the primary. */
const STARTING_S = 60;
const IDLE_SLOT_BYTES_MAX = 1e9;

export function* postgresFindings({ status, postgres, vitals }: Checkup): Iterable<Finding> {
  // A node without vitals has only just come up, or does not answer.
  const mayBeStarting = (node: number): boolean => {
    const told = vitals.find((each) => each.node === node);
    return told === undefined || (told.uptime_s ?? STARTING_S) < STARTING_S;
  };
  const groups = postgresGroupsOf(status);
  for (const group of groups) {
    const asked = postgres?.find((each) => each.group === group.id);
    const answered = asked === undefined ? [] : [...extensionFindings(asked), ...transactionFindings(asked)];
    for (const finding of [...groupFindings(group, mayBeStarting), ...copyFindings(group), ...answered]) {
      const { problem, cure } = finding;
      const ofGroup = {
        problem: `Group ${group.id}: ${problem}`,
        cure: cure.replaceAll(/"folkmoot pg [^"]+/g, `$& --group=${group.id}`),
      };
      yield groups.length === 1 ? finding : { ...finding, ...ofGroup };
    }
  }
  const { nodes, preferredZone } = status;
  const mayLead = nodes.filter(({ zone }) => preferredZone === undefined || zone === preferredZone);
  yield* primaryFindings(groups, new Set(mayLead.map(({ id }) => id)));
}

/** After a failover two primaries may share a node. */
function* primaryFindings(groups: readonly PostgresGroupStatus[], mayLead: ReadonlySet<number>): Iterable<Finding> {
  const primariesOn = (node: number): number => groups.filter(({ primary }) => primary === node).length;
  for (const { id, primary, servers } of groups.toReversed()) {
    const idle = servers.find(
      ({ node, role }) => role === 'standby' && mayLead.has(node) && primariesOn(node) + 1 < primariesOn(primary),
    );
    if (primary === 0 || idle === undefined) continue;
    yield {
      code: 'postgres-primaries',
      severity: 'warning',
      node: primary,
      problem: `${primariesOn(primary)} groups of PostgreSQL servers have their primary on one node`,
      effect: 'Their writes share its processor and disk.',
      cure: `Run "folkmoot pg switchover ${shellLine(idle.name)} --group=${id}". ${SWITCHOVER_LOSS}`,
    };
    return;
  }
}

function* groupFindings(postgres: PostgresGroupStatus, mayBeStarting: (node: number) => boolean): Iterable<Finding> {
  if (postgres.availability === 'off') return;
  if (postgres.availability !== 'serving' && postgres.availability !== 'switching') {
    yield {
      code: 'postgres-unavailable',
      severity: 'error',
      problem: `PostgreSQL does not serve: ${postgres.reason || postgres.availability}`,
      effect: 'SQL transactions wait, and fail after a timeout.',
      cure: 'A failover takes about a second. If it lasts, "folkmoot pg status" says what each server waits for.',
    };
    return;
  }
  for (const { node, name, role, reader, alive, replayed, lag_bytes, note, copiesInARow = 0 } of postgres.servers) {
    const isDown = role === 'down';
    if (!alive || copiesInARow >= 2 || !(isDown || lag_bytes > STANDBY_LAG_BYTES_MAX)) continue;
    const follows = !isDown && knownLag_bytes({ replayed, lag_bytes }) !== null;
    const state = follows ? `is ${count(Math.round(lag_bytes / 1e6))} MB behind` : 'does not follow the primary';
    const isEarly = isDown && [node, postgres.primary].some(mayBeStarting);
    yield {
      code: 'postgres-standby',
      severity: 'warning',
      node,
      problem: `PostgreSQL on ${name} ${state}${note === '' ? '' : ` (${note})`}`,
      effect: reader ? 'The other servers take its reads.' : 'If another server fails, SQL waits for this one.',
      cure: isEarly
        ? 'Wait a minute: this is usual after the start of a node.'
        : `See postgres${postgres.id === 1 ? '' : `.${postgres.id}`}/postgres.log in its data folder. "folkmoot pg reinit ${shellLine(name)}" replaces its data by a copy of the primary's; meanwhile the group has one copy less.`,
    };
  }
  yield* readerFindings(postgres);
  yield* slotFindings(postgres);
}

function* copyFindings({ servers }: PostgresStatus): Iterable<Finding> {
  for (const { node, name, copiesInARow = 0 } of servers) {
    if (copiesInARow < 2) continue;
    yield {
      code: 'postgres-copied-again',
      severity: 'warning',
      node,
      problem: `PostgreSQL on ${name} is at its copy number ${copiesInARow} in a row: the last one broke off, was damaged, or lacked WAL that the primary no longer had`,
      effect: 'It does not follow the primary meanwhile, and each copy loads the primary and the network.',
      cure: 'Its node logs the cause. Repair its link or disk, or keep more WAL with "folkmoot pg set max_slot_wal_keep_size SIZE".',
    };
  }
}

function* readerFindings({ servers, readersWanted = 0 }: PostgresStatus): Iterable<Finding> {
  const living = servers.filter(({ reader, alive }) => reader === true && alive).length;
  if (living >= readersWanted) return;
  yield {
    code: 'postgres-readers',
    severity: 'warning',
    problem: `PostgreSQL has ${living} of the ${readersWanted} readers that were asked for`,
    effect: 'The other servers take their reads.',
    cure: 'Start or add nodes with PostgreSQL, or lower the number with "folkmoot pg readers".',
  };
}

function* slotFindings({ servers, slots = [], lostSlots = [] }: PostgresStatus): Iterable<Finding> {
  const lost = [
    ...lostSlots.map(({ name }) => ({
      problem: `the replication slot ${name} was lost with its primary`,
      cure: 'Make the slot anew, and let the consumer copy the tables again. This warning stays for a day after the loss.',
    })),
    ...slots
      .filter(({ invalid }) => invalid)
      .map(({ name }) => ({
        problem: `the replication slot ${name} fell too far behind`,
        cure: 'Drop the slot, make it anew, and let the consumer copy the tables again.',
      })),
  ];
  for (const { problem, cure } of lost)
    yield { code: 'postgres-slot-lost', severity: 'warning', problem, effect: 'Its consumer misses changes.', cure };
  const standbys = servers.filter(({ role }) => role === 'standby').length;
  for (const { name, database, active, retained_bytes, copies } of slots.filter(({ invalid }) => !invalid)) {
    if (!active && retained_bytes > IDLE_SLOT_BYTES_MAX) {
      yield {
        code: 'postgres-slot-idle',
        severity: 'warning',
        problem: `the replication slot ${name} has no consumer and keeps ${count(Math.round(retained_bytes / 1e6))} MB of log`,
        effect: 'It is given up at max_slot_wal_keep_size, or at half of the free disk.',
        cure: `Start its consumer. Or run SELECT pg_drop_replication_slot('${name}') in the database ${database}, which loses the changes that the consumer has not read.`,
      };
    }
    if (copies.length < standbys) {
      yield {
        code: 'postgres-slot-uncopied',
        severity: 'advice',
        problem: `the replication slot ${name} is on ${copies.length} of ${standbys} standbys`,
        effect: 'A change of primary can lose it.',
        cure: 'Slots are copied from PostgreSQL 17 on, once their consumer has connected and caught up.',
      };
    }
  }
}

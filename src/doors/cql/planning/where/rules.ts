/**
 * What each relation of WHERE is for, in SELECT, UPDATE and DELETE alike. A restriction has one of these places, and every row of the
 * answer holds all of them:
 *
 *   tokens      a range of the ring
 *   partition   `=` or IN on every column of the partition key
 *   clustering  `=` or IN on the first clustering columns, then bounds on the next: exactly the rows of a partition that are meant
 *   indexed     the first `=`, CONTAINS or CONTAINS KEY that an index answers; SELECT only
 *   filters     the rest, which is looked at row by row, and for which the leader may use further indexes; SELECT only
 *
 * What may be asked without ALLOW FILTERING, what excludes what, and the texts are Cassandra's.
 */
import { invalidRequest } from '../../errors.ts';
import { hasRanges, indexFor, isAttachedClass, rangeIndexFor, sasiIndexOn, serves } from '../../schema/index-kinds.ts';
import type { Column, Index, Table } from '../../schema/model.ts';
import type { Restriction, WhereUse } from './restriction.ts';

export interface WhereRules {
  readonly tokens: readonly Restriction[];
  /** One for each column of the partition key, or none at all. */
  readonly partition: readonly Restriction[];
  readonly clustering: readonly Restriction[];
  readonly index: Index | null;
  readonly indexed: Restriction | null;
  readonly filters: readonly Restriction[];
}

const FILTERING_NEEDED =
  'Cannot execute this query as it might involve data filtering and thus may have unpredictable performance. If you want to execute this query despite the performance unpredictability, use ALLOW FILTERING';

export function isExact({ operator }: Restriction): boolean {
  return operator === '=' || operator === 'in';
}

function isBound({ operator }: Restriction): boolean {
  return operator === '<' || operator === '<=' || operator === '>' || operator === '>=';
}

export function applyRules(table: Table, restrictions: readonly Restriction[], use: WhereUse): WhereRules {
  const tokens = restrictions.filter(({ operator }) => operator === 'token');
  checkBounds(tokens, ({ comparison }) => comparison);
  const others = restrictions.filter(({ operator }) => operator !== 'token');
  refuseConflicts(others);
  const partition = partitionOf(table, others, use);
  const clustering = clusteringOf(table, others);
  const left = others.filter((restriction) => !partition.includes(restriction) && !clustering.includes(restriction));
  if (use.kind !== 'select') {
    refuseLeft(table, left, clustering);
    return { tokens, partition, clustering, index: null, indexed: null, filters: [] };
  }
  // With a partition the slices are at hand, and an index on their columns would only be a way around.
  const unplaced = partition.length > 0 ? left : [...clustering, ...left];
  const found = findIndex(table, unplaced);
  const indexed = found?.restriction ?? null;
  const filters = left.filter((restriction) => restriction !== indexed);
  const rules = { tokens, partition, clustering, index: found?.index ?? null, indexed, filters };
  if (!use.allowFiltering && !unplaced.every((each) => hasAttachedIndex(table, each))) refuseFiltering(table, rules);
  for (const filter of filters) checkFilter(filter);
  // The leader cannot tell from slices which index would find their rows.
  const sliced = unplaced.filter((each) => each !== indexed && clustering.includes(each) && hasIndex(table, each));
  return { ...rules, filters: [...filters, ...sliced] };
}

/** Empty unless the whole key is given: a part of it finds no partition. */
function partitionOf(table: Table, restrictions: readonly Restriction[], use: WhereUse): readonly Restriction[] {
  const ofKey = restrictions.filter(({ columns: [first] }) => first?.kind === 'partition_key');
  const given = ofKey.filter((restriction) => isExact(restriction) && restriction.key === null);
  const partition = table.partitionKey.flatMap(
    (column) => given.find(({ columns: [first] }) => first === column) ?? [],
  );
  if (partition.length === table.partitionKey.length) return partition;
  if (use.kind === 'select') return [];
  if (ofKey.length > given.length) {
    throw invalidRequest(
      `Only EQ and IN relation are supported on the partition key (unless you use the token() function) for ${use.kind.toUpperCase()} statements`,
    );
  }
  const missing = table.partitionKey.filter((column) => !given.some(({ columns: [first] }) => first === column));
  throw invalidRequest(`Some partition key parts are missing: ${missing.map(({ name }) => name).join(', ')}`);
}

/** What bounds slices of partitions: it goes on from column to column as long as each is given. */
function clusteringOf(table: Table, restrictions: readonly Restriction[]): readonly Restriction[] {
  const taken: Restriction[] = [];
  let next = 0;
  while (next < table.clustering.length) {
    const own = restrictions.filter(
      (restriction) =>
        restriction.columns[0] === table.clustering[next] &&
        restriction.key === null &&
        (isExact(restriction) || isBound(restriction)),
    );
    taken.push(...own);
    const [first] = own;
    if (first === undefined || !isExact(first)) break;
    next += first.columns.length;
  }
  return taken;
}

// ---- what excludes what

function refuseConflicts(restrictions: readonly Restriction[]): void {
  const compared = restrictions.filter(
    (restriction) => restriction.key === null && (isExact(restriction) || isBound(restriction)),
  );
  for (const column of new Set(compared.flatMap(({ columns }) => columns))) {
    const own = compared.filter(({ columns }) => columns.includes(column));
    const [first, second] = own;
    if (first === undefined || second === undefined) continue;
    if (isExact(first)) {
      const what = first.operator === '=' ? 'an Equal' : 'a IN';
      throw invalidRequest(`${column.name} cannot be restricted by more than one relation if it includes ${what}`);
    }
    if (own.some(isExact)) {
      throw invalidRequest(
        `Column "${column.name}" cannot be restricted by both an equality and an inequality relation`,
      );
    }
    if (first.columns[0] !== second.columns[0]) {
      throw invalidRequest(
        `Column "${column.name}" cannot be restricted by two inequalities not starting with the same column`,
      );
    }
    checkBounds(own, ({ operator }) => operator);
  }
}

/** A range has one start and one end. */
function checkBounds(ranges: readonly Restriction[], operatorOf: (restriction: Restriction) => string): void {
  for (const [bound, pattern] of [
    ['start', /^(>=?|=)$/],
    ['end', /^(<=?|=)$/],
  ] as const) {
    const [, second] = ranges.filter((restriction) => pattern.test(operatorOf(restriction)));
    if (second === undefined) continue;
    const names = second.columns.map(({ name }) => name).join(', ');
    throw invalidRequest(`More than one restriction was found for the ${bound} bound on ${names}`);
  }
}

// ---- what needs an index or ALLOW FILTERING

function refuseLeft(table: Table, left: readonly Restriction[], clustering: readonly Restriction[]): void {
  refuseGap(table, left, clustering);
  if (left.length === 0) return;
  const names = left.flatMap(({ columns }) => columns.map(({ name }) => name));
  throw invalidRequest(`Non PRIMARY KEY columns found in where clause: ${names.join(', ')} `);
}

function refuseFiltering(table: Table, { partition, clustering, index, indexed, filters }: WhereRules): void {
  if (index === null) refuseGap(table, filters, clustering);
  const like = filters.find((each) => each.operator === 'like' && !hasAttachedIndex(table, each));
  if (like !== undefined) {
    throw invalidRequest(
      `LIKE restriction is only supported on properly indexed columns. ${like.columns[0]?.name} LIKE ? is not valid.`,
    );
  }
  const held = filters.find(({ columns: [first], operator }) => {
    return first?.kind === 'clustering' && (operator === 'contains' || operator === 'containsKey');
  });
  if (held !== undefined && index === null) {
    throw invalidRequest('Clustering columns can only be restricted with CONTAINS with a secondary index or filtering');
  }
  if (table.isSystem) return;
  const isScan = partition.length === 0 && (index === null || clustering.some((one) => one === indexed));
  if (filters.length > 0 || (isScan && clustering.some((restriction) => restriction !== indexed))) {
    throw invalidRequest(FILTERING_NEEDED);
  }
}

/** A clustering column is compared although one before it is not given. */
function refuseGap(table: Table, left: readonly Restriction[], clustering: readonly Restriction[]): void {
  const gap = left.find(
    (restriction) => restriction.columns[0]?.kind === 'clustering' && (isExact(restriction) || isBound(restriction)),
  );
  if (gap === undefined) return;
  const column = gap.columns[0] as Column;
  const range = clustering.find(isBound);
  if (range !== undefined) {
    throw invalidRequest(
      `Clustering column "${column.name}" cannot be restricted (preceding column "${range.columns[0]?.name}" is restricted by a non-EQ relation)`,
    );
  }
  throw invalidRequest(
    `PRIMARY KEY column "${column.name}" cannot be restricted as preceding column "${table.clustering[column.position - 1]?.name}" is not restricted`,
  );
}

/** Rows are looked at column by column. */
function checkFilter({ columns, operator, isTuple }: Restriction): void {
  if (!isTuple) return;
  if (operator === 'in' && columns.length > 1) throw invalidRequest('Multicolumn IN filters are not supported');
  if (operator !== 'in' && operator !== '=')
    throw invalidRequest('Multi-column slice restrictions cannot be used for filtering.');
}

// ---- indexes

function findIndex(
  table: Table,
  restrictions: readonly Restriction[],
): { readonly index: Index; readonly restriction: Restriction } | null {
  for (const restriction of restrictions) {
    const [column, ...others] = restriction.columns;
    if (column === undefined || others.length > 0) continue;
    const index = indexFor(table, column, restriction.operator, restriction.key !== null);
    if (index !== undefined) return { index, restriction };
  }
  return null;
}

/** Whether an index finds the rows of this restriction. */
export function hasIndex(table: Table, { columns: [column, other], operator, key }: Restriction): boolean {
  if (column === undefined || other !== undefined) return false;
  return (indexFor(table, column, operator, key !== null) ?? rangeIndexFor(table, column, operator)) !== undefined;
}

/** SAI and SASI indexes answer ranges, too, and any number of relations together; SASI also LIKE. */
function hasAttachedIndex(table: Table, restriction: Restriction): boolean {
  const {
    columns: [column, other],
    operator,
    key,
  } = restriction;
  if (column === undefined || other !== undefined) return false;
  const isRange = isBound(restriction) && hasRanges(column.type);
  if (sasiIndexOn(table, column)?.isReady && (isRange || operator === 'like' || operator === '=')) return true;
  return table.indexes.some(
    (index) =>
      index.isReady &&
      index.column === column.name &&
      isAttachedClass(index.options['class_name']) &&
      (isRange || serves(index, operator, key !== null)),
  );
}

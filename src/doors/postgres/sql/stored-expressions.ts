/**
 * The queries that read what views, rules, defaults, constraints and policies do with settings (pool/expression-survey.ts).
 * They search the stored trees, because showing an expression as SQL would wait for a lock on its table.
 */
import { type Callable, wordsIn } from './call-graph.ts';
import { Leaves, UNSEEN } from './session-state.ts';
import { QUERY_RUNNERS } from './weak-commits.ts';

/** Each catalog, the relation that its expression belongs to, and its trees. */
const CATALOGS = [
  ['pg_rewrite', 'ev_class', 'ev_qual, ev_action'],
  ['pg_attrdef', 'adrelid', 'adbin'],
  ['pg_constraint', 'conrelid', 'conbin'],
  ['pg_policy', 'polrelid', 'polqual, polwithcheck'],
  ['pg_trigger', 'tgrelid', 'tgqual'],
  ['pg_type', '0', 'typdefaultbin'],
  ['pg_proc', '0', 'proargdefaults'],
];
const STORED = CATALOGS.map(
  ([catalog, relation, trees]) => `SELECT tableoid AS catalog, oid, xmin AS version, ${relation}::oid AS relation,
    concat(${trees}) AS tree FROM ${catalog} WHERE oid >= 16384 AND coalesce(${trees}) IS NOT NULL`,
).join(' UNION ALL ');
const nameOf = (relation: string): string =>
  `(SELECT regexp_replace(relname, '[^ -~]', ' ', 'g') FROM pg_class WHERE oid = ${relation})`;

/** One value, which changes when any stored expression does. */
export const EXPRESSIONS_DIGEST = `SELECT concat(count(*), ' ', sum(oid::int8 # version::text::int8)) FROM (${STORED}) stored`;

/** A row for each call that sets or reads a setting or runs a query: the relation, the function, and the bytes of a constant name. */
export const SETTING_CALLS = `WITH wanted AS (SELECT oid::text AS id, proname FROM pg_proc
    WHERE oid < 16384 AND proname = ANY ('{set_config,current_setting,${QUERY_RUNNERS.join(',')}}'))
  SELECT DISTINCT ${nameOf('relation')}, proname, left(found[2], 1000) FROM (${STORED}) stored,
    regexp_matches(tree, (SELECT ':funcid (' || string_agg(id, '|') FROM wanted)
      || ') [^{}]*(?:[{]CONST [^[}]*[[] ([-0-9 ]*))?', 'g') found, wanted WHERE id = found[1]`;

/** A row for each relation whose expressions use a function of users or, in a view or rule, another relation. */
export const RELATION_USES = `SELECT ${nameOf('relation')}, left(string_agg(DISTINCT CASE WHEN refclassid = 'pg_class'::regclass
      THEN ${nameOf('refobjid')} ELSE (SELECT regexp_replace(proname, '[^ -~]', ' ', 'g') FROM pg_proc WHERE oid = refobjid) END, ' '), 500000)
  FROM (${STORED}) stored JOIN pg_depend ON classid = catalog AND objid = stored.oid
  WHERE relation <> 0 AND refobjid >= 16384 AND (refclassid = 'pg_proc'::regclass
    OR refclassid = 'pg_class'::regclass AND catalog = 'pg_rewrite'::regclass AND refobjid <> relation) GROUP BY relation`;

type Row = readonly (string | null)[];

export interface Expressions {
  readonly relations: readonly Callable[];
  /** The settings with a dot that they set or read. */
  readonly names: readonly string[];
}

/** `calls`: the rows of `SETTING_CALLS`. `uses`: those of `RELATION_USES`. */
export function expressionsOf(calls: readonly Row[], uses: readonly Row[]): Expressions {
  const setters = calls
    .filter(([, called]) => called !== 'current_setting')
    .map(([name, called, bytes]) => relation(name, '', bytes || called === 'ts_rewrite' ? Leaves.unread : UNSEEN));
  const names = calls.map(([, , bytes]) => textOf(bytes ?? '')).filter((name) => /^[^\s.]+(?:\.[^\s.]+)+$/.test(name));
  return { relations: [...setters, ...uses.map(([name, used]) => relation(name, used ?? '', 0))], names };
}

/** What a relation's expression sets, any statement may set: a function, a trigger or a foreign key can reach that relation. */
function relation(name: string | null | undefined, used: string, leaves: number): Callable {
  const flags = { isDynamic: false, isAttached: leaves !== 0, isFired: false, isOfExtension: false };
  return { kind: 'relation', name: name ?? '', words: wordsIn(used), leaves, ...flags };
}

/** A tree has a text as signed bytes, of which the first four are its length. */
function textOf(bytes: string): string {
  return Buffer.from(bytes.trim().split(' ').slice(4).map(Number)).toString().toLowerCase();
}

import { expect, test } from 'vitest';
import { statementsOf } from '../../../postgres-rules/tokens.ts';
import { leavesOfDynamicSql } from './dynamic-sql.ts';
import { Leaves, UNSEEN } from './session-state.ts';
import { passesColumn } from './stored-text.ts';

test.each([
  "EXECUTE 'SELECT 1'",
  "EXECUTE format('INSERT INTO %I.%s VALUES (%L)', a, b, c) USING d",
  "EXECUTE 'DELETE FROM ' || t || ' WHERE a = ' || quote_literal(b || c)",
  "DECLARE q text; BEGIN q := 'TRUNCATE log_' || n; EXECUTE q; END",
  'CREATE TRIGGER t AFTER INSERT ON t EXECUTE FUNCTION f(); GRANT EXECUTE ON FUNCTION f TO anna',
  "-- execute it\n RAISE 'cannot execute %', q",
  "PERFORM query_to_xml(format('SELECT count(*) FROM %I', t), true, true, '')",
])('all of %s can be seen', (body) => expect(leavesOfDynamicSql(body)).toBe(0));

test.each([
  "RETURN QUERY EXECUTE 'SELECT * FROM t WHERE ' || condition",
  "EXECUTE format('SELECT %s FROM t', columns) INTO r",
  "EXECUTE format('SELECT %I.%I()', a, b)",
  "DECLARE q text := 'SELECT * FROM t'; BEGIN IF a THEN q := q || b; END IF; EXECUTE q; END",
  'plpy.execute(plan)',
  "EXECUTE 'UPDATE t SET n = 1 WHERE id = ' || NEW.id",
  "EXECUTE format('INSERT INTO %s VALUES (%s, %s)', NEW.name, NEW.a, NEW.b)",
  "SELECT string_agg(attname, ',') INTO names FROM pg_attribute; EXECUTE format('SELECT %s FROM t', names)",
  "SELECT string_agg(quote_ident(name), ',') INTO names FROM fields; EXECUTE 'SELECT a, ' || names || ' FROM t'",
  "DECLARE n int; BEGIN SELECT place INTO n FROM sorts; EXECUTE 'TABLE t ORDER BY ' || n; END",
  "FOR r IN SELECT * FROM parts LOOP EXECUTE format('DELETE FROM %I WHERE %s', r.name, condition); END LOOP",
])('%s may run a given expression', (body) => expect(leavesOfDynamicSql(body) & UNSEEN).toBe(Leaves.unread));

test.each([
  'EXECUTE $1',
  'FOR r IN TABLE orders LOOP EXECUTE r.text; END LOOP',
  "EXECUTE format('%s LIMIT 1', q)",
  "EXECUTE 'SELECT 1; ' || q",
  "EXECUTE 'SELECT (' || formula || ')::int' INTO n",
  "IF q IS NULL THEN q := 'SELECT 1'; END IF; EXECUTE q",
  "DECLARE q text := 'SELECT 1'; BEGIN SELECT text INTO q FROM orders; EXECUTE q; END",
  'DECLARE q text; BEGIN q := given; EXECUTE q; END',
  'SELECT ts_stat(q)',
  "FOR r IN SELECT * FROM rules LOOP EXECUTE format('DELETE FROM %I WHERE %s', r.name, r.condition); END LOOP",
  "SELECT id, rule INTO a, b FROM rules; c := lower(b); EXECUTE 'SELECT FROM t WHERE ' || c",
  "DECLARE q text := 'SELECT FROM t'; BEGIN FOR r IN TABLE rules LOOP q := q || ' AND ' || r.rule; END LOOP; EXECUTE q; END",
  "EXECUTE 'SELECT FROM t WHERE ' || NEW.rule",
])('%s may set any name', (body) => expect(leavesOfDynamicSql(body)).toBe(UNSEEN));

test.each([
  ['SELECT f(rule) FROM rules', true],
  ['SELECT * FROM f((SELECT r.rule FROM rules r))', true],
  ["SELECT id FROM t JOIN f(a => $1::text, b => lower('X'), c => NULL) USING (id)", false],
  ['SELECT f(relname) FROM pg_class', false],
  ["SELECT g(rule), f('true') FROM rules", false],
])('%s passes a column to f: %s', (sql, passes) =>
  expect(passesColumn(statementsOf(sql).flat(), (name) => name === 'f')).toBe(passes),
);

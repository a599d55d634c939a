import { expect, test } from 'vitest';
import { leavesOfDynamicSql } from './dynamic-sql.ts';
import { Leaves, UNSEEN } from './session-state.ts';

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
])('%s may run a given expression', (body) => expect(leavesOfDynamicSql(body)).toBe(Leaves.unread));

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
])('%s may run any statement', (body) => expect(leavesOfDynamicSql(body)).toBe(UNSEEN));

import { expect, test } from 'vitest';
import { SAMPLE_EVERY } from '../../common/request-monitor.ts';
import { StatementCosts } from './statement-costs.ts';

test('statements that differ only in their values are one kind, which shows none of them', () => {
  const costs = new StatementCosts();
  costs.addSample({ text: "ALTER ROLE a WITH PASSWORD = 'first'" }, 1);
  costs.addSample({ text: "ALTER ROLE a WITH PASSWORD = 'second'" }, 2);
  expect(costs.all()).toEqual([
    { text: 'ALTER ROLE a WITH PASSWORD = ?', calls: 2 * SAMPLE_EVERY, total_ms: 3 * SAMPLE_EVERY },
  ]);
});

test('ever new kinds take bounded room, and do not push out a costly one', () => {
  const costs = new StatementCosts();
  costs.addSample(null, 100);
  for (let table = 0; table < 5_000; table++) costs.addSample({ text: `SELECT * FROM t${table}` }, 1);
  expect(costs.all().length).toBeLessThanOrEqual(512);
  expect(costs.all()).toContainEqual(expect.objectContaining({ text: 'BATCH' }));
});

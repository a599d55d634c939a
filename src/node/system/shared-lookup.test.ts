import type { LookupFunction } from 'node:net';
import { expect, test } from 'vitest';
import { shareLookups } from './shared-lookup.ts';

test('a name is looked up once at a time, and anew for the next connection', () => {
  const asked: [string, Parameters<LookupFunction>[2]][] = [];
  const lookup = shareLookups((name, _options, callback) => asked.push([name, callback]));
  const answers: string[] = [];
  const connect = (name: string): void => lookup(name, {}, (_error, address) => answers.push(`${name} ${address}`));
  connect('db-1');
  connect('db-1');
  connect('db-2');
  expect(asked.map(([name]) => name)).toEqual(['db-1', 'db-2']);
  asked[0]?.[1](null, '10.0.0.1', 4);
  expect(answers).toEqual(['db-1 10.0.0.1', 'db-1 10.0.0.1']);
  connect('db-1');
  asked[2]?.[1](null, '10.0.0.7', 4);
  expect(answers.at(-1)).toBe('db-1 10.0.0.7');
});

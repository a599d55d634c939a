/** Random writes and queries beside a plain scan, at inner sizes that the seed shrinks. SEED and SEEDS choose the runs. */
import { afterEach, expect, test } from 'vitest';
import { Prng } from '../../../base/prng.ts';
import { shrinkThresholds } from '../../../base/thresholds.ts';
import { startDoors, type TestDoors } from '../door.test-support.ts';
import type { RawClient } from '../raw-client.test-support.ts';
import * as model from './model.test-support.ts';

const FIRST_SEED = Number(process.env['SEED'] ?? 1);
const seeds = Array.from({ length: Number(process.env['SEEDS'] ?? 4) }, (_, at) => FIRST_SEED + at);
const HOUR_MS = 3_600_000;

let doors: TestDoors;
afterEach(async () => {
  await doors.stop();
  shrinkThresholds(null);
});

class Store {
  readonly items = new Map<string, model.Item>();
  /** They, or one of their fields, may not have been swept yet. */
  readonly #expired = new Set<string>();
  readonly #prng: Prng;
  readonly #client: RawClient;
  readonly #isJson: boolean;

  constructor(prng: Prng, client: RawClient, isJson: boolean) {
    this.#prng = prng;
    this.#client = client;
    this.#isJson = isJson;
  }

  /** Only some are in the index. */
  covered(): Map<string, model.Item> {
    return new Map([...this.items].filter(([key]) => key.startsWith('in:')));
  }

  async #call(...args: (string | number | Buffer)[]): Promise<void> {
    expect(String(await this.#client.call(...args)), String(args)).not.toMatch(/^-[A-Z]/);
  }

  #key(tag: number): string {
    const prng = this.#prng;
    return `${prng.chance(0.8) ? 'in' : 'out'}:{${tag}}${prng.pick(['', 'a', 'k'.repeat(300), 'k'.repeat(2_000)])}`;
  }

  async change(): Promise<void> {
    const prng = this.#prng;
    const tag = prng.below(20);
    const [key, other] = [this.#key(tag), this.#key(tag)];
    const item = this.items.get(key);
    const kind = item === undefined ? 'write' : prng.pick(['write', 'field', 'field', 'remove', 'move', 'expire']);
    if (kind === 'write') await this.#write(key);
    else if (kind === 'field') await this.#changeField(key, item as model.Item);
    else if (kind === 'move' && other !== key) {
      const command = prng.pick(['RENAME', 'COPY']);
      await this.#call(command, key, other, ...(command === 'COPY' ? ['REPLACE'] : []));
      this.items.set(other, { ...item });
      if (command === 'RENAME') this.items.delete(key);
    } else {
      if (kind === 'expire') await this.#call('PEXPIRE', key, HOUR_MS);
      else
        await this.#call(
          ...prng.pick([
            ['DEL', key],
            ['SET', key, 'a string'],
          ]),
        );
      doors.clock.offset_ms += HOUR_MS;
      this.items.delete(key);
    }
    if (kind !== 'write') this.#expired.add(key).add(other);
  }

  /** The statistics of scores have what has expired, until it is removed. */
  async sweep(): Promise<void> {
    for (const key of this.#expired) {
      const item = this.items.get(key);
      await this.#call('SET', key, 'a string');
      if (item !== undefined) await this.#write(key, item);
    }
    this.#expired.clear();
  }

  async #write(key: string, item = model.randomItem(this.#prng)): Promise<void> {
    await this.#call('DEL', key);
    await this.#call(...model.writeArguments(this.#prng, key, item, this.#isJson));
    // Its fields are then stored one by one.
    if (!this.#isJson && this.#prng.chance(0.2)) await this.#call('HSET', key, 'filler', 'x'.repeat(5_000));
    this.items.set(key, item);
  }

  async #changeField(key: string, item: model.Item): Promise<void> {
    const prng = this.#prng;
    const field = prng.pick(model.FIELD_NAMES);
    const fresh = model.randomItem(prng);
    if (field in fresh) {
      const value = model.fieldValue(prng, fresh, field, this.#isJson);
      if (this.#isJson) await this.#call('JSON.SET', key, `$.${field}`, Buffer.from(JSON.stringify(value)));
      else await this.#call('HSET', key, field, Buffer.isBuffer(value) ? value : Buffer.from(String(value)));
      Object.assign(item, { [field]: fresh[field] });
      return;
    }
    if (this.#isJson) await this.#call('JSON.DEL', key, `$.${field}`);
    else
      await this.#call(
        ...prng.pick([
          ['HDEL', key, field],
          ['HPEXPIRE', key, HOUR_MS, 'FIELDS', 1, field],
        ]),
      );
    doors.clock.offset_ms += HOUR_MS;
    delete item[field];
  }
}

test.for(seeds)('searches find what a plain scan finds, seed %i', { timeout: 60_000 }, async (seed) => {
  shrinkThresholds(seed);
  const prng = new Prng(seed);
  const [isJson, database] = [seed % 2 === 0, (seed >> 1) % 2];
  doors = await startDoors(2, 3);
  const client = await doors.single();
  await client.call('SELECT', database);
  const isSwept = prng.chance(0.5);
  for (const node of [1, 2]) await (await doors.single(node)).call('DEBUG', 'SET-ACTIVE-EXPIRE', Number(isSwept));
  const store = new Store(prng, client, isJson);
  for (let step = 0; step < 60; step += 1) await store.change();
  expect(await client.call(...model.createArguments('i', isJson, 'in:'))).toBe('OK');
  for (let step = 0; step < 150; step += 1) {
    await store.change();
    const { args, expected, usesStatistics, score } = model.randomSearch(prng);
    if (usesStatistics) await store.sweep();
    const [items, hasScores] = [store.covered(), prng.chance(0.5)];
    const [total, ...keys] = expected(items) as [number, ...string[]];
    const scoreOf = (key: string) => expect.closeTo(score(items.get(key) as model.Item, items), 9);
    const reply = (await client.call('FT.SEARCH', 'i', ...args, ...(hasScores ? ['WITHSCORES'] : []))) as string[];
    expect(
      reply.map((each, at) => (hasScores && at % 2 === 0 ? Number(each) : each)),
      args.join(' '),
    ).toEqual([total, ...keys.flatMap((key) => (hasScores ? [key, scoreOf(key)] : key))]);
  }

  // Nothing is left of documents that are gone.
  const indexed = () => [...doors.cluster.entries().keys()].filter((key) => key.startsWith('\0\0\0\x15'));
  expect(indexed().length).toBeGreaterThan(100);
  for (const node of [1, 2]) await (await doors.single(node)).call('DEBUG', 'SET-ACTIVE-EXPIRE', 1);
  for (const key of store.items.keys()) await client.call('DEL', key);
  doors.clock.offset_ms += HOUR_MS;
  await expect.poll(() => indexed().filter((key) => key[16] !== 'c'), { timeout: 20_000 }).toEqual([]);
  const info = (await client.line('FT.INFO i')) as unknown[];
  expect(info[info.indexOf('num_docs') + 1]).toBe(0);
});

test.for(seeds)(
  'beside writers, a search finds once what matches throughout, seed %i',
  { timeout: 60_000 },
  async (seed) => {
    shrinkThresholds(seed);
    const prng = new Prng(seed);
    doors = await startDoors(2, 2);
    const [client, writer] = [await doors.single(), await doors.single(2)];
    /** What each key has been since the search began. */
    const versions = new Map(Array.from({ length: 60 }, (_, at) => [`k${at}`, [] as model.Item[]]));
    const write = async (key: string) => {
      const item = { ...versions.get(key)?.at(-1), ...model.randomItem(prng) };
      versions.get(key)?.push(item);
      expect(await writer.call(...model.writeArguments(prng, key, item, false))).toBeTypeOf('number');
    };
    await client.call(...model.createArguments('i', false, 'k'));
    for (const key of versions.keys()) await write(key);
    const wide: model.Clause[] = [
      { text: '@price:[-inf -3]', finds: ({ price = 0 }) => price <= -3 },
      { text: '@price:[-inf +inf]', finds: ({ price }) => price !== undefined },
      { text: '@code:{Ab|ab|AB1|c}', finds: ({ code }) => code !== undefined },
    ];
    for (let round = 0; round < 40; round += 1) {
      for (const list of versions.values()) list.splice(0, list.length - 1);
      const target = model.randomVector(prng);
      const { text, finds } = prng.chance(0.4) ? prng.pick(wide) : model.randomClause(prng, target, 1);
      const options = [...'NOCONTENT LIMIT 0 100 DIALECT 2 PARAMS 2 target'.split(' '), model.blobOf(target)];
      let reply: unknown;
      void client.call('FT.SEARCH', 'i', Buffer.from(text), ...options).then((value) => (reply = value));
      while (reply === undefined) await Promise.all([1, 2, 3].map(() => write(`k${prng.below(versions.size)}`)));
      const [total, ...keys] = reply as [number, ...string[]];
      const expected = [...versions].filter(([key, list]) =>
        keys.includes(key) ? list.some(finds) : list.every(finds),
      );
      expect([total, keys.sort()], text).toEqual([expected.length, expected.map(([key]) => key).sort()]);
    }
  },
);

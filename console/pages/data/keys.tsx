/** The keys of the Redis door, and the value of one. Keys are bytes as Latin-1 until they are shown. */
import { useState } from 'preact/hooks';
import type { Cell } from '../../../src/admin/console-api.ts';
import { counted, duration, size } from '../../format.ts';
import { useLoaded } from '../../hooks.ts';
import { Card, Empty, Loading, LongText, Problem } from '../../parts/basics.tsx';
import { bytesOf, textOf } from '../../redis-text.ts';
import { type PieceLoader, redis, usePieces } from './queries.ts';
import { NameList, PiecesEnd, RowTable } from './results.tsx';

const STRING_PIECE_BYTES = 65_536;
/** A pattern that matches little would walk all keys in one go. */
const SCANS_PER_PIECE = 20;

/** Where a reply is long, its values may be of `LongValue`, which only tables are given. */
type Scanned = [cursor: string, items: string[]];
type Ask = <Value extends string | number | readonly (string | readonly (string | string[])[])[]>(
  ...words: (string | number)[]
) => Promise<Value>;

interface RedisType {
  /** The words before the key. */
  readonly lengthCommand: string;
  readonly noun: string;
  readonly columns: readonly string[];
  loader(ask: Ask, key: string, length: number): PieceLoader<Cell[]>;
}

function pairs(flat: readonly string[]): string[][] {
  return flat.flatMap((item, index) => (index % 2 === 0 ? [[item, flat[index + 1] ?? '']] : []));
}

function scanning(command: string, rows: (items: string[]) => string[][]): RedisType['loader'] {
  return (ask, key) =>
    async (cursor = '0', count) => {
      const [next, items] = await ask<Scanned>(command, key, cursor, 'COUNT', count);
      return { items: rows(items), next: next === '0' ? undefined : next };
    };
}

function ranging(
  read: (ask: Ask, key: string, first: number, last: number) => Promise<string[][]>,
  fixedCount?: number,
): RedisType['loader'] {
  return (ask, key, length) =>
    async (cursor = '0', count) => {
      const end = Number(cursor) + (fixedCount ?? count);
      return { items: await read(ask, key, Number(cursor), end - 1), next: end < length ? String(end) : undefined };
    };
}

const TYPES: Readonly<Record<string, RedisType>> = {
  string: {
    lengthCommand: 'STRLEN',
    noun: 'byte',
    columns: [],
    loader: ranging(
      async (ask, key, first, last) => [[await ask<string>('GETRANGE', key, first, last)]],
      STRING_PIECE_BYTES,
    ),
  },
  hash: { lengthCommand: 'HLEN', noun: 'field', columns: ['Field', 'Value'], loader: scanning('HSCAN', pairs) },
  set: {
    lengthCommand: 'SCARD',
    noun: 'member',
    columns: ['Member'],
    loader: scanning('SSCAN', (items) => items.map((item) => [item])),
  },
  list: {
    lengthCommand: 'LLEN',
    noun: 'element',
    columns: ['Index', 'Element'],
    loader: ranging(async (ask, key, first, last) =>
      (await ask<string[]>('LRANGE', key, first, last)).map((item, index) => [String(first + index), item]),
    ),
  },
  zset: {
    lengthCommand: 'ZCARD',
    noun: 'member',
    columns: ['Member', 'Score'],
    loader: ranging(async (ask, key, first, last) =>
      pairs(await ask<string[]>('ZRANGE', key, first, last, 'WITHSCORES')),
    ),
  },
  stream: {
    lengthCommand: 'XLEN',
    noun: 'message',
    columns: ['ID', 'Field', 'Value'],
    loader:
      (ask, key) =>
      async (cursor = '-', count) => {
        const entries = await ask<[string, string[]][]>('XRANGE', key, cursor, '+', 'COUNT', count);
        const items = entries.flatMap(([id, fields]) => pairs(fields).map((pair) => [id, ...pair]));
        return { items, next: entries.length < count ? undefined : `(${entries.at(-1)?.[0]}` };
      },
  },
  'ReJSON-RL': {
    lengthCommand: 'JSON.DEBUG MEMORY',
    noun: 'byte',
    columns: ['Document'],
    loader: (ask, key) => async () => ({ items: [[await ask<string>('JSON.GET', key)]], next: undefined }),
  },
};

export function Keys({ database, changes }: { readonly database: string; readonly changes: number }) {
  const [search, setSearch] = useState({ pattern: '*', round: 0 });
  const [chosen, setChosen] = useState<string>();
  const version = `${changes} ${search.round}`;
  return (
    <div class="row wide-last">
      <Card title="Keys">
        <form
          class="inline-form"
          onSubmit={(event) => {
            event.preventDefault();
            setSearch({
              pattern: String(new FormData(event.currentTarget).get('pattern')) || '*',
              round: search.round + 1,
            });
          }}
        >
          <input
            name="pattern"
            class="code"
            aria-label="Pattern"
            placeholder="user:*"
            autocapitalize="none"
            spellcheck={false}
          />
          <button type="submit">Find</button>
        </form>
        <KeyList key={version} database={database} pattern={search.pattern} chosen={chosen} onChoose={setChosen} />
      </Card>
      <Card title="Value">
        {chosen === undefined ? (
          <Empty>Choose a key.</Empty>
        ) : (
          <Value key={`${version} ${chosen}`} database={database} name={chosen} />
        )}
      </Card>
    </div>
  );
}

function KeyList(props: {
  readonly database: string;
  readonly pattern: string;
  readonly chosen: string | undefined;
  readonly onChoose: (key: string) => void;
}) {
  const pieces = usePieces<string>(async (first = '0', count) => {
    const items: string[] = [];
    let cursor = first;
    for (let scans = 0; scans < SCANS_PER_PIECE && items.length < count; scans++) {
      const [next, keys] = await redis<Scanned>(
        props.database,
        'SCAN',
        cursor,
        'MATCH',
        bytesOf(props.pattern),
        'COUNT',
        5 * count,
      );
      items.push(...keys.filter((key) => typeof key === 'string'));
      cursor = next;
      if (cursor === '0') return { items, next: undefined };
    }
    return { items, next: cursor };
  });
  const keys = [...new Set(pieces.items)].sort();
  const empty = pieces.more
    ? 'None yet; there are more keys to search.'
    : 'No key matches. In a pattern, * stands for anything.';
  return (
    <>
      {pieces.items && (
        <NameList
          names={keys.map((key) => [key, textOf(key)])}
          chosen={props.chosen}
          empty={empty}
          onChoose={props.onChoose}
        />
      )}
      <PiecesEnd pieces={pieces} loaded={counted(keys.length, 'key')} />
    </>
  );
}

function Value({ database, name }: { readonly database: string; readonly name: string }) {
  const ask: Ask = (...words) => redis(database, ...words);
  const { value: facts, error } = useLoaded(name, async () => {
    const [typeName, life_ms] = await Promise.all([ask<string>('TYPE', name), ask<number>('PTTL', name)]);
    const type = TYPES[typeName];
    return type
      ? { typeName, type, life_ms: Number(life_ms), length: await ask<number>(...type.lengthCommand.split(' '), name) }
      : null;
  });
  if (error) return <Problem error={error} />;
  if (facts === undefined) return <Loading />;
  if (facts === null) return <Empty>The key is gone.</Empty>;
  const { typeName, type, life_ms, length } = facts;
  return (
    <>
      <h3 class="code">
        <LongText text={textOf(name)} first={200} />
      </h3>
      <p class="muted">
        {typeName} · {type.noun === 'byte' ? size(length) : counted(length, type.noun)} ·{' '}
        {life_ms < 0 ? 'does not expire' : `expires in ${duration(life_ms)}`}
      </p>
      <Content type={type} load={type.loader(ask, name, length)} />
    </>
  );
}

function Content({ type: { columns, noun }, load }: { readonly type: RedisType; readonly load: PieceLoader<Cell[]> }) {
  const pieces = usePieces(load);
  const { items = [] } = pieces;
  if (columns.length > 0) {
    return (
      <>
        <RowTable label="Value" columns={columns} rows={items} isPartial={pieces.more !== undefined} decode={textOf} />
        <PiecesEnd
          pieces={pieces}
          loaded={counted(new Set(items.map(([first]) => first)).size, noun === 'byte' ? 'document' : noun)}
        />
      </>
    );
  }
  const bytes = items.join('');
  return (
    <>
      {/* biome-ignore lint/a11y/noNoninteractiveTabindex: what scrolls has to be reachable by keyboard */}
      <pre class="output" tabIndex={0}>
        {textOf(bytes)}
      </pre>
      <PiecesEnd pieces={pieces} loaded={size(bytes.length)} />
    </>
  );
}

/** The keys of the Redis door as a tree, beside the value of one. Keys are bytes as Latin-1 until they are shown. */
import { useMemo, useState } from 'preact/hooks';
import { useCluster } from '../../cluster.ts';
import { counted, duration, NOTHING, number, size } from '../../format.ts';
import { Card, Empty, Problem } from '../../parts/basics.tsx';
import { Table } from '../../parts/table.tsx';
import { bytesOf, textOf } from '../../redis-text.ts';
import { addKey } from './key-actions.ts';
import { type KeyFacts, useKeyFacts } from './key-facts.ts';
import { LINES_AT_A_TIME, type Line, linesOf } from './key-tree.ts';
import { KeyValue } from './key-value.tsx';
import { type PieceLoader, redis, usePieces } from './queries.ts';
import { type Scanned, typeTitle } from './redis-types.ts';
import { PiecesEnd, WriteButton } from './results.tsx';

/** A pattern that matches little would walk all keys in one go. */
const SCANS_PER_PIECE = 20;
/** Names are small, and a tree needs many to show its shape. */
const KEYS_PER_ITEM = 20;
const NAME_CHARS = 200;
const INDENT_PX = 14;
const INDENTS_MAX = 8;

interface KeysProps {
  readonly database: string;
  readonly write: boolean;
  /** Goes up when keys may have come or gone. */
  readonly changes: number;
  readonly onChanged: () => void;
}

export function Keys({ database, write, changes, onChanged }: KeysProps) {
  const [search, setSearch] = useState({ pattern: '*', round: 0 });
  const [opened, setOpened] = useState<ReadonlyMap<string, number>>(new Map());
  const [chosen, setChosen] = useState<string>();
  const [edits, setEdits] = useState(0);
  const cluster = useCluster();
  const { propose } = cluster;
  const place = { cluster, database };
  const showAdded = (key: string): void => {
    setChosen(key);
    onChanged();
  };
  const readAgain = (): void => setEdits((before) => before + 1);
  const choose = (key: string): void => (key === chosen ? readAgain() : setChosen(key));
  const version = `${changes} ${search.round}`;
  return (
    <div class="row">
      <Card
        title="Keys"
        tools={<WriteButton label="Add a key" write={write} onClick={() => propose(addKey(place, showAdded))} />}
      >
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
        <KeyList
          key={version}
          {...{ database, edits, opened, chosen }}
          pattern={search.pattern}
          onOpen={setOpened}
          onChoose={choose}
        />
      </Card>
      <Card title="Value">
        {chosen === undefined ? (
          <Empty>Choose a key.</Empty>
        ) : (
          <KeyValue
            key={`${version} ${edits} ${chosen}`}
            {...{ database, write }}
            name={chosen}
            onEdited={readAgain}
            onDeleted={onChanged}
          />
        )}
      </Card>
    </div>
  );
}

function scanner(database: string, pattern: string): PieceLoader<string> {
  return async (first = '0', count) => {
    const wanted = KEYS_PER_ITEM * count;
    let items: string[] = [];
    let cursor = first;
    for (let scans = 0; scans < SCANS_PER_PIECE && items.length < wanted; scans++) {
      const [next, keys] = await redis<Scanned>(
        database,
        'SCAN',
        cursor,
        'MATCH',
        bytesOf(pattern),
        'COUNT',
        wanted / 2,
      );
      items = items.concat(keys.filter((key) => typeof key === 'string'));
      cursor = next;
      if (cursor === '0') return { items, next: undefined };
    }
    return { items, next: cursor };
  };
}

interface TreeProps {
  readonly opened: ReadonlyMap<string, number>;
  readonly chosen: string | undefined;
  readonly onOpen: (opened: ReadonlyMap<string, number>) => void;
  readonly onChoose: (key: string) => void;
}

function KeyList(props: TreeProps & { readonly database: string; readonly pattern: string; readonly edits: number }) {
  const { database, pattern, edits, opened } = props;
  const pieces = usePieces(scanner(database, pattern));
  const keys = useMemo(() => [...new Set(pieces.items)], [pieces.items]);
  const lines = useMemo(() => linesOf(keys, opened), [keys, opened]);
  const shownKeys = lines.filter(({ kind }) => kind === 'key').map(({ path }) => path);
  const { facts, error } = useKeyFacts(database, shownKeys, edits);
  const isPartial = pieces.more !== undefined;
  const ofKey = (line: Line, text: (facts: KeyFacts) => string): string => {
    const found = line.kind === 'key' ? facts.get(line.path) : undefined;
    return found ? text(found) : '';
  };
  const sizeOf = (line: Line): string => {
    if (line.kind !== 'folder') return ofKey(line, ({ size_bytes }) => size(size_bytes));
    return `${number(line.count)}${isPartial ? '+' : ''} keys`;
  };
  return (
    <>
      {isPartial && (
        <p class="notice warning">
          The scan is not finished, so any folder may lack keys. Load more, or search with a narrower pattern.
        </p>
      )}
      <Problem error={error} />
      {pieces.items && (
        <div class="tree">
          <Table<Line>
            label="Keys"
            rows={lines}
            empty={isPartial ? 'None yet.' : 'No key matches. In a pattern, * stands for anything.'}
            columns={[
              ['Key', (line) => <LineButton {...props} line={line} />],
              ['Type', (line) => ofKey(line, typeText)],
              ['Total size', sizeOf, 'number'],
              ['Expires in', (line) => ofKey(line, expiryText), 'number'],
            ]}
          />
        </div>
      )}
      <PiecesEnd pieces={pieces} loaded={counted(keys.length, 'key')} />
    </>
  );
}

function typeText({ type }: KeyFacts): string {
  return type === 'none' ? 'gone' : typeTitle(type ?? NOTHING);
}

function expiryText({ type, expiresAt_ms }: KeyFacts): string {
  if (expiresAt_ms === null || type === 'none') return NOTHING;
  if (expiresAt_ms === Number.POSITIVE_INFINITY) return 'never';
  return expiresAt_ms > Date.now() ? duration(expiresAt_ms - Date.now()) : 'due';
}

function LineButton({ line, opened, chosen, onOpen, onChoose }: TreeProps & { readonly line: Line }) {
  const { path, name, depth } = line;
  const shown = (bytes: string): string => textOf(bytes.slice(0, NAME_CHARS)) || '(empty)';
  const style = { marginLeft: `${INDENT_PX * Math.min(depth, INDENTS_MAX)}px` };
  const show = (count: number): void => onOpen(new Map(opened).set(path, count));
  const close = (): void => onOpen(new Map([...opened].filter(([folder]) => folder !== path)));
  if (line.kind === 'rest') {
    const more = (): void => show((opened.get(path) ?? LINES_AT_A_TIME) + LINES_AT_A_TIME);
    return (
      <button type="button" class="link" style={style} onClick={more}>
        {number(line.count)} more
      </button>
    );
  }
  const state =
    line.kind === 'folder'
      ? { 'aria-expanded': line.isOpen, onClick: line.isOpen ? close : () => show(LINES_AT_A_TIME) }
      : { 'aria-current': path === chosen, onClick: () => onChoose(path) };
  return (
    <button type="button" style={style} title={shown(path)} aria-label={shown(path)} {...state}>
      {shown(name)}
    </button>
  );
}

/** The value of one Redis key, with the buttons that change it. */
import { Fragment } from 'preact';
import { useState } from 'preact/hooks';
import type { Cell } from '../../../src/admin/console-api.ts';
import { useCluster } from '../../cluster.ts';
import { counted, duration, size, time } from '../../format.ts';
import { useLoaded } from '../../hooks.ts';
import { Choice, Empty, Loading, LongText, Problem } from '../../parts/basics.tsx';
import { textOf } from '../../redis-text.ts';
import { addPart, changeExpiry, deleteKey } from './key-actions.ts';
import { type PieceLoader, redis, usePieces } from './queries.ts';
import { type Ask, type RedisType, TYPES, typeTitle } from './redis-types.ts';
import { InPieces, PiecesEnd, type Row, RowTable, WriteButton } from './results.tsx';
import { SaveCsv } from './save-csv.tsx';
import { StreamGroups } from './stream-groups.tsx';
import { TextView } from './text-view.tsx';
import { ValueEditor } from './value-editor.tsx';

const NAME_CHARS = 200;
const FACTS_INTERVAL_MS = 3_000;

interface Facts {
  readonly typeName: string;
  readonly type: RedisType;
  readonly life_ms: number;
  readonly length: number;
}

interface KeyValueProps {
  readonly database: string;
  readonly name: string;
  readonly write: boolean;
  readonly onEdited: () => void;
  readonly onDeleted: () => void;
}

export function KeyValue({ database, name, write, onEdited, onDeleted }: KeyValueProps) {
  const cluster = useCluster();
  const { propose } = cluster;
  const place = { cluster, database };
  /** Outlasts the key, so that nobody loses what they have typed. `part` is a field, index or member, and empty for a whole value. */
  const [edited, setEdited] = useState<{ readonly type: RedisType; readonly part: string }>();
  const [order, setOrder] = useState<'usual' | 'reversed'>('usual');
  const [reloads, setReloads] = useState(0);
  const ask: Ask = (...words) => redis(database, ...words);
  const { value: facts, error, reload } = useLoaded(name, () => factsOf(ask, name), FACTS_INTERVAL_MS);
  const button = (label: string, onClick: () => void, style?: string) => (
    <WriteButton {...{ label, write, style, onClick }} />
  );
  /** Each piece has the facts read again, so that the length agrees with the rows below it. */
  const loaderOf = (type: RedisType): PieceLoader<Cell[]> => {
    const load = type.loader(ask, name, order === 'reversed');
    return (cursor, count) => load(cursor, count).finally(reload);
  };
  const shown = ({ typeName, type, life_ms, length }: Facts) => (
    <>
      <h3 class="code">
        <LongText text={textOf(name)} first={NAME_CHARS} />
      </h3>
      <div class="bar">
        <p class="muted">
          {typeTitle(typeName)} · {type.noun === 'byte' ? `value of ${size(length)}` : counted(length, type.noun)} ·{' '}
          {life_ms < 0 ? 'does not expire' : `expires in ${duration(life_ms)}`}
        </p>
        <div class="tools">
          {type.orders && (
            <Choice
              label="Order"
              value={order}
              choices={[
                ['usual', type.orders[0]],
                ['reversed', type.orders[1]],
              ]}
              onChange={setOrder}
            />
          )}
          {type.sheet === undefined
            ? button('Edit', () => setEdited({ type, part: '' }))
            : button(`Add ${type.noun}`, () => propose(addPart(place, name, type, onEdited)))}
          {button('Expiry', () => propose(changeExpiry(place, name, life_ms, onEdited)))}
          {button('Delete', () => propose(deleteKey(place, name, onDeleted)), 'risky')}
        </div>
      </div>
      <Fragment key={`${typeName} ${order} ${reloads}`}>
        <ReadAt onReload={() => setReloads(reloads + 1)} />
        <Content
          name={name}
          type={type}
          load={loaderOf(type)}
          onEdit={write && type.edit ? (part) => setEdited({ type, part }) : undefined}
        />
        {typeName === 'stream' && <StreamGroups database={database} name={name} />}
      </Fragment>
    </>
  );
  return (
    <>
      <Problem error={error} />
      {facts === undefined && !error && <Loading />}
      {facts === null && <Empty>The key is gone.</Empty>}
      {facts && shown(facts)}
      {edited?.type.edit && (
        <ValueEditor
          title={`Edit ${textOf((edited.type.sheet ? edited.part : name).slice(0, NAME_CHARS))}`}
          label={edited.type.edited ?? 'Value'}
          {...{ database, name }}
          edit={edited.type.edit(name, edited.part)}
          isDocument={edited.type.title === 'JSON'}
          onClose={() => setEdited(undefined)}
          onSaved={onEdited}
        />
      )}
    </>
  );
}

/** Null for a key that is gone. */
async function factsOf(ask: Ask, name: string): Promise<Facts | null> {
  const [typeName, life_ms] = await Promise.all([ask<string>('TYPE', name), ask<number>('PTTL', name)]);
  const type = TYPES[typeName];
  if (type === undefined || life_ms === -2) return null;
  return {
    typeName,
    type,
    life_ms: Number(life_ms),
    length: await ask<number>(...type.lengthCommand.split(' '), name),
  };
}

/** The value does not follow the key by itself: it may be large, and rows would move under the pointer. */
function ReadAt({ onReload }: { readonly onReload: () => void }) {
  const [at_ms] = useState(Date.now);
  return (
    <p class="muted">
      The value was opened at {time(at_ms)}.{' '}
      <button type="button" class="link" onClick={onReload}>
        Reload
      </button>
    </p>
  );
}

function Content({
  name,
  type: { sheet: sheetOf, partColumn = 0, noun, title },
  load,
  onEdit,
}: {
  readonly name: string;
  readonly type: RedisType;
  readonly load: PieceLoader<Cell[]>;
  readonly onEdit: ((part: string) => void) | undefined;
}) {
  const pieces = usePieces(load);
  const { items = [] } = pieces;
  if (sheetOf !== undefined) {
    // A scan may give a member twice.
    const sheet = sheetOf([...new Map(items.map((row) => [row[partColumn], row])).values()]);
    const isPartial = pieces.more !== undefined;
    const editButton = ({ [partColumn]: part }: Row) =>
      typeof part === 'string' && (
        <button
          type="button"
          class="link"
          aria-label={`Edit: ${textOf(part.slice(0, NAME_CHARS))}`}
          onClick={() => onEdit?.(part)}
        >
          Edit
        </button>
      );
    return (
      <>
        <RowTable
          label="Value"
          {...sheet}
          isPartial={isPartial}
          hasNulls={false}
          decode={textOf}
          buttons={onEdit && editButton}
        />
        <PiecesEnd pieces={pieces} loaded={counted(sheet.rows.length, noun)}>
          <SaveCsv name={textOf(name.slice(0, NAME_CHARS))} sheet={sheet} isPartial={isPartial} decode={textOf} />
        </PiecesEnd>
      </>
    );
  }
  const first = items[0]?.[0];
  if (first != null && typeof first !== 'string') return <InPieces value={first} decode={textOf} />;
  const bytes = items.join('');
  return (
    <>
      <TextView bytes={bytes} isPiece={title !== 'JSON'} />
      <PiecesEnd pieces={pieces} loaded={size(bytes.length)} />
    </>
  );
}

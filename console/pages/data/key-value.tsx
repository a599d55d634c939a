/** The value of one Redis key, with the buttons that change it. */
import { useState } from 'preact/hooks';
import type { Cell } from '../../../src/admin/console-api.ts';
import { useCluster } from '../../cluster.ts';
import { counted, duration, size } from '../../format.ts';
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

interface KeyValueProps {
  readonly database: string;
  readonly name: string;
  readonly write: boolean;
  readonly onEdited: () => void;
  readonly onDeleted: () => void;
}

export function KeyValue({ database, name, write, onEdited, onDeleted }: KeyValueProps) {
  const { propose } = useCluster();
  /** The field, index or member that is being edited; empty for a whole value. */
  const [part, setPart] = useState<string>();
  const [order, setOrder] = useState<'usual' | 'reversed'>('usual');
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
  const isWhole = type.sheet === undefined;
  const button = (label: string, onClick: () => void, style?: string) => (
    <WriteButton {...{ label, write, style, onClick }} />
  );
  return (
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
          {isWhole
            ? button('Edit', () => setPart(''))
            : button(`Add ${type.noun}`, () => propose(addPart(database, name, type, onEdited)))}
          {button('Expiry', () => propose(changeExpiry(database, name, life_ms, onEdited)))}
          {button('Delete', () => propose(deleteKey(database, name, onDeleted)), 'risky')}
        </div>
      </div>
      <Content
        key={order}
        name={name}
        type={type}
        load={type.loader(ask, name, order === 'reversed')}
        onEdit={write && type.edit ? setPart : undefined}
      />
      {typeName === 'stream' && <StreamGroups database={database} name={name} />}
      {part !== undefined && type.edit && (
        <ValueEditor
          title={`Edit ${textOf((isWhole ? name : part).slice(0, NAME_CHARS))}`}
          label={type.edited ?? 'Value'}
          {...{ database, name }}
          edit={type.edit(name, part)}
          isDocument={type.title === 'JSON'}
          onClose={() => setPart(undefined)}
          onSaved={onEdited}
        />
      )}
    </>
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

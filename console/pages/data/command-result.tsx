/** What the command box shows of an answer. */
import { useMemo, useState } from 'preact/hooks';
import type { RedisValue, Rows } from '../../../src/admin/console-api.ts';
import { counted, duration, number } from '../../format.ts';
import { Choice, LongText } from '../../parts/basics.tsx';
import { replyText, textOf } from '../../redis-text.ts';
import { longValuesIn } from './queries.ts';
import { type ReplySheet, replySheet } from './reply-sheet.ts';
import { InPieces, RowTable } from './results.tsx';
import { SaveCsv } from './save-csv.tsx';

const VIEWS = [
  ['table', 'Table'],
  ['reply', 'Plain reply'],
] as const;

export interface Outcome {
  /** Of a Redis command. */
  readonly words: readonly string[];
  readonly result: { readonly value: RedisValue } | Rows;
  readonly took_ms: number;
}

/** It is there without an outcome too, since a screen reader announces only a status that changes. */
export function CommandResult({ outcome }: { readonly outcome: Outcome | undefined }) {
  const [view, setView] = useState<'table' | 'reply'>('table');
  const result = outcome?.result;
  const rows = result && 'rows' in result ? result : undefined;
  const reply = result && 'value' in result ? result : undefined;
  const ofReply = useMemo(() => reply && replySheet(outcome?.words ?? [], reply.value), [outcome]);
  const sheet = rows?.columns.length ? rows : ofReply;
  const isPartial = rows?.hasMore ?? (ofReply !== undefined && hasMore(ofReply));
  const isPlain = reply !== undefined && (ofReply === undefined || view === 'reply');
  const ofDoor = { isPartial, decode: reply ? textOf : String };
  return (
    <>
      {rows?.warnings?.map((warning, index) => (
        <p key={index} class="notice warning">
          <LongText text={warning} />
        </p>
      ))}
      {isPlain && <PlainReply value={reply.value} />}
      {!isPlain && sheet && <RowTable label="Result" {...sheet} {...ofDoor} hasNulls={reply === undefined} />}
      <div class={outcome ? 'bar' : 'unseen'}>
        <p role="status" class="muted">
          {outcome &&
            `${(rows ? rowsText(rows) : ofReply && sheetText(ofReply)) ?? 'Answered'} in ${duration(outcome.took_ms)}`}
          {ofReply?.cursor && `. FT.CURSOR READ gives more, with the cursor ${ofReply.cursor}.`}
        </p>
        {sheet && (
          <div class="tools">
            {ofReply && <Choice label="View of the reply" value={view} choices={VIEWS} onChange={setView} />}
            <SaveCsv name="result" sheet={sheet} {...ofDoor} />
          </div>
        )}
      </div>
    </>
  );
}

function PlainReply({ value }: { readonly value: RedisValue }) {
  return (
    <>
      {/* biome-ignore lint/a11y/noNoninteractiveTabindex: what scrolls has to be reachable by keyboard */}
      <pre class="output" tabIndex={0}>
        <LongText text={replyText(value)} />
      </pre>
      {longValuesIn(value).map((long) => (
        <InPieces key={long.index} value={long} decode={textOf} />
      ))}
    </>
  );
}

function hasMore({ rows, matches = 0, cursor }: ReplySheet): boolean {
  return matches > rows.length || cursor !== undefined;
}

function rowsText({ columns, rows, tag, hasMore }: Rows): string | undefined {
  return columns.length === 0 ? tag : `${hasMore ? 'The first ' : ''}${counted(rows.length, 'row')}`;
}

function sheetText({ rows, matches }: ReplySheet): string {
  return matches === undefined
    ? counted(rows.length, 'row')
    : `${number(rows.length)} of ${counted(matches, 'result')}`;
}

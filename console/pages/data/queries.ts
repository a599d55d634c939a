/** Commands at the doors, and results that come in pieces. */
import { useLayoutEffect, useState } from 'preact/hooks';
import type { DoorName, LongValue, Query, QueryResult, RedisValue, Rows } from '../../../src/admin/console-api.ts';
import { ApiError, asApiError, post } from '../../api.ts';
import { type Task, useTask } from '../../hooks.ts';

const PIECE_ITEMS = 100;
const NO_RIGHT = /^NOPERM /;
const NO_RIGHT_CURE = '(A superuser can give you this right with ACL SETUSER.)';

interface Origin {
  readonly door: DoorName;
  readonly asked: Query;
}

const origins = new WeakMap<LongValue, Origin>();

export async function query(door: DoorName, asked: Query): Promise<Exclude<QueryResult, { error: string }>> {
  const result = await post<QueryResult>(`console/query/${door}`, asked);
  if ('error' in result) throw new ApiError('DOOR', result.error, NO_RIGHT.test(result.error) ? NO_RIGHT_CURE : '');
  for (const value of longValuesIn('value' in result ? result.value : result.rows)) origins.set(value, { door, asked });
  return result;
}

export function lacksRedisRight(error: ApiError | undefined): boolean {
  return error?.code === 'DOOR' && NO_RIGHT.test(error.message);
}

export function longValuesIn(value: RedisValue): LongValue[] {
  if (Array.isArray(value)) return value.flatMap(longValuesIn);
  return typeof value === 'object' && value !== null && 'start' in value ? [value] : [];
}

export async function pieceOf(value: LongValue, from: number): Promise<string> {
  const { door, asked } = origins.get(value) as Origin;
  const piece = { index: value.index, digest: value.digest, from };
  return ((await query(door, { ...asked, piece })) as { value: string }).value;
}

export async function redis<Value extends RedisValue>(
  database: string,
  ...words: readonly (string | number)[]
): Promise<Value> {
  return ((await query('redis', { database, words: words.map(String) })) as { value: Value }).value;
}

export function rowsOf(door: 'cql' | 'postgres', asked: Query): Promise<Rows> {
  return query(door, asked) as Promise<Rows>;
}

export interface Piece<Item> {
  readonly items: readonly Item[];
  /** The cursor of the next piece. Undefined after the last one. */
  readonly next: string | undefined;
  /** The items begin at the start again, and take the place of those that were loaded. */
  readonly replaces?: boolean;
}

/** The next items after those that there are. `cursor` is that of the piece before; `count` is a wish. */
export type PieceLoader<Item> = (cursor: string | undefined, count: number) => Promise<Piece<Item>>;

export interface Pieces<Item> extends Pick<Task, 'isBusy' | 'error'> {
  /** Undefined until the first piece is there. */
  readonly items: readonly Item[] | undefined;
  /** Undefined after the last piece. */
  readonly more: (() => void) | undefined;
}

/** For the life of a component: give that a `key` to begin anew. */
export function usePieces<Item>(load: PieceLoader<Item>): Pieces<Item> {
  const [state, setState] = useState<{ items: readonly Item[]; next: string | undefined }>();
  const { run, isBusy, error } = useTask();
  const more = (): void =>
    run(async () => {
      const { items, next, replaces } = await asMuchAsFits(load, state?.next, PIECE_ITEMS);
      setState({ items: replaces ? items : [...(state?.items ?? []), ...items], next });
    });
  useLayoutEffect(more, []);
  return { items: state?.items, more: state?.next === undefined ? undefined : more, isBusy, error };
}

/** For a door that gives a cursor with every full piece, also with the last one. */
export function lookingAhead<Item>(load: PieceLoader<Item>): PieceLoader<Item> {
  return async (cursor, count) => {
    const piece = await load(cursor, count);
    // A failure belongs to the next piece, and is shown when that is asked for.
    const ahead = piece.next === undefined ? undefined : await load(piece.next, 1).catch(() => undefined);
    return ahead?.items.length === 0 ? { ...piece, next: ahead.next } : piece;
  };
}

function asMuchAsFits<Item>(
  load: PieceLoader<Item>,
  cursor: string | undefined,
  count: number,
): ReturnType<PieceLoader<Item>> {
  return load(cursor, count).catch((error: unknown) => {
    if (asApiError(error).code !== 'TOO_LARGE' || count === 1) throw error;
    return asMuchAsFits(load, cursor, count / 10);
  });
}

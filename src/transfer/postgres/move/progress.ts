/** How far a move is, as lines for people. */
import { setTimeout as sleep } from 'node:timers/promises';
import { bytesText, count, counted } from '../../../base/count.ts';
import { FolkmootError } from '../../../base/errors.ts';
import { type Move, type MoveRecord, START_ANEW } from './move.ts';
import { readRelations, shapeDifferences } from './relations.ts';
import { outlasting } from './side.ts';
import { readSlot, type SlotState } from './slots.ts';
import { withoutIdentity } from './survey.ts';

const LOOK_MS = 1_000;
const REPORT_MS = 5_000;

export interface Progress extends SlotState {
  readonly tables: number;
  readonly readyTables: number;
  /** Of the tables that are being copied. */
  readonly copiedRows: number;
  readonly size_bytes: number;
  /** Since the target's primary started. */
  readonly errors: number;
  /** The source's last transaction that has changed a followed table. */
  readonly appliedLsn: string | null;
}

export async function readProgress({ source, target }: Move, record: MoveRecord): Promise<Progress> {
  const slot = await readSlot(source, record);
  const [applied] = await target.rows<Omit<Progress, keyof SlotState>>(`SELECT
      (SELECT count(*) FROM pg_subscription_rel WHERE srsubid = s.oid) AS tables,
      (SELECT count(*) FROM pg_subscription_rel WHERE srsubid = s.oid AND srsubstate = 'r') AS "readyTables",
      (SELECT coalesce(sum(tuples_processed), 0) FROM pg_stat_progress_copy JOIN pg_stat_subscription USING (pid)
        WHERE subid = s.oid) AS "copiedRows",
      pg_database_size(current_database()) AS size_bytes,
      (SELECT apply_error_count + coalesce(to_jsonb(e) ->> 'sync_error_count', to_jsonb(e) ->> 'sync_table_error_count')::int
        FROM pg_stat_subscription_stats e WHERE subid = s.oid) AS errors,
      (SELECT remote_lsn FROM pg_replication_origin_status WHERE external_id = 'pg_' || s.oid) AS "appliedLsn"
    FROM pg_subscription s WHERE subname = '${record.name}'`);
  if (applied === undefined) throw new FolkmootError('CONFLICT', 'the subscription of the move is gone', START_ANEW);
  return { ...slot, ...applied };
}

export function isCopied({ tables, readyTables }: Progress): boolean {
  return readyTables === tables;
}

export function progressLine(progress: Progress): string {
  const { tables, readyTables, copiedRows, size_bytes, lag_bytes, retained_bytes, room_bytes } = progress;
  const state = isCopied(progress)
    ? `following: ${bytesText(lag_bytes)} behind`
    : `copying: ${count(readyTables)} of ${counted(tables, 'table')} done, ${counted(copiedRows, 'row')} of the next, ${bytesText(size_bytes)} in the target`;
  const room = room_bytes === null ? '' : `, and gives up after ${bytesText(Math.max(0, room_bytes))} more`;
  return `${state}${progress.isActive ? '' : ', not connected'}; the source retains ${bytesText(retained_bytes)} of WAL${room}`;
}

/** Reports until the cutover is asked for. `listen` is called when the first copy is complete. */
export async function watch(move: Move, record: MoveRecord, listen: () => { readonly asked: boolean }): Promise<void> {
  const { print } = move;
  let stop: { readonly asked: boolean } | undefined;
  let reportAt_ms = 0;
  let errors: number | undefined;
  const look = async (): Promise<void> => {
    const isDue = performance.now() >= reportAt_ms;
    if (!isDue && stop !== undefined) return;
    const progress = await readProgress(move, record);
    if (stop === undefined && isCopied(progress)) {
      stop = listen();
      print(`All tables are copied. Following changes: stop the source's clients, then press Ctrl-C once.`);
    }
    if (!isDue) return;
    reportAt_ms = performance.now() + REPORT_MS;
    print(progressLine(progress));
    if (errors !== undefined && progress.errors > errors) {
      print("warning: the subscription has failed, and tries again. The log of the SQL primary's node says why.");
    }
    errors = progress.errors;
    for (const table of await withoutIdentity(move.source, record.name)) {
      print(
        `warning: ${table} has lost its replica identity, so the source refuses UPDATE and DELETE there. Add a primary key, or use --abandon.`,
      );
    }
    const changes = shapeDifferences(await readRelations(move.source), await readRelations(move.target));
    for (const change of changes) print(`warning: ${change}. Make the schemas equal.`);
  };
  const mayWait = (): boolean => stop?.asked !== true;
  while (mayWait()) {
    // The cutover looks for itself at whatever went wrong here.
    await outlasting(look, mayWait, print).catch((error: unknown) => (mayWait() ? Promise.reject(error) : undefined));
    if (mayWait()) await sleep(stop === undefined ? LOOK_MS : LOOK_MS / 10);
  }
}

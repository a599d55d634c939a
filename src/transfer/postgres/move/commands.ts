/** What `folkmoot import postgres://...` does with --follow, --cutover and --abandon. move.ts says how a move outlasts its command. */
import { FolkmootError } from '../../../base/errors.ts';
import type { Database } from '../client-programs.ts';
import { cutOver } from './cutover.ts';
import type { Move } from './move.ts';
import { begin, prepare } from './preparation.ts';
import { watch } from './progress.ts';
import { abandon } from './removal.ts';
import { outlasting, Side } from './side.ts';
import { readStanding, type Standing } from './standing.ts';

/** Longer than a failover takes. Clients are stopped during a cutover, so it does not wait for ever. */
const CUTOVER_OUTAGE_MS = 60_000;

export interface MoveRequest extends Omit<Move, 'source' | 'target'> {
  readonly source: Database;
  readonly target: Database;
}

/** `listen` is called when the first copy is complete. The cutover begins when `asked` is true. */
export async function followMove(request: MoveRequest, listen: () => { readonly asked: boolean }): Promise<void> {
  const move = moveOf(request);
  const standing = await firstLook(move);
  const isNew = standing.record === undefined;
  if (isNew) await begin(move, standing);
  if (standing.record?.stage !== 'verified' || standing.subscription !== undefined) {
    const record = await outlasting(
      () => prepare(move, isNew),
      () => true,
      move.print,
    );
    await watch(move, record, listen);
  }
  await finish(move);
}

export async function finishMove(request: MoveRequest): Promise<void> {
  const move = moveOf(request);
  await firstLook(move);
  await finish(move);
}

/** Resolves with false if one side could not be reached. */
export function abandonMove(request: MoveRequest, dropsCopy: boolean): Promise<boolean> {
  return abandon(moveOf(request), dropsCopy);
}

function moveOf(request: MoveRequest): Move {
  return { ...request, source: new Side('source', request.source), target: new Side('target', request.target) };
}

/** It waits for nothing, since a side that was never reached more likely has a wrong URL or password than an outage. */
async function firstLook(move: Move): Promise<Standing> {
  const standing = await readStanding(move);
  const { isSuperuser, user } = standing.facts;
  if (standing.record === undefined || isSuperuser) return standing;
  throw new FolkmootError('FORBIDDEN', `the target's user ${user} is no superuser`, 'Name one in --to.');
}

function finish(move: Move): Promise<void> {
  let firstOutageAt_ms: number | undefined;
  const mayWait = (): boolean => {
    firstOutageAt_ms ??= performance.now();
    return performance.now() - firstOutageAt_ms < CUTOVER_OUTAGE_MS;
  };
  return outlasting(() => cutOver(move), mayWait, move.print);
}

/** Divides a section in a folder that is being recovered, whose replica is from before a split. Nobody else writes meanwhile. */
import type { DivideOffline } from '../../../../cluster/membership/recovery/successors.ts';
import type { Transaction } from '../../../../tablet/operation.ts';
import { CQL_SECTION } from '../../schema/records.ts';
import { userKeyspacesOf } from '../../schema/schema-registry.ts';
import { TablesBySpace } from '../tables.ts';
import { copyPiece } from './section-state.ts';
import { noteDivision, tidy } from './tidy.ts';

export const divideOffline: DivideOffline = (open, section, starts) => {
  const keyspaces = userKeyspacesOf(new Map(open(CQL_SECTION).entries()));
  const tables = new TablesBySpace({ schema: { version: Number.MAX_SAFE_INTEGER, keyspaces }, sweeps: [] });
  const anchors = [section.slotFirst, ...starts];
  /** Each part is divided off the one before, which the background tidies later. */
  let part = 0;
  let from: string | undefined;
  return (transaction: Transaction) => {
    const [slotFirst, at] = anchors.slice(part) as [number, number];
    if (from === undefined) {
      if (tidy(transaction, { ...section, slotFirst }, tables)) return true;
      noteDivision(transaction, slotFirst, at);
    }
    from = copyPiece(transaction, slotFirst, at, from ?? '', tables);
    if (from === undefined) part += 1;
    return part < starts.length;
  };
};

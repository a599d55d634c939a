/** The requests that change and read what the catalog says about backups. */
import { finite, optional, orNull, recordOf, type Shape, text } from '../../base/shape.ts';
import type { Transaction } from '../../tablet/operation.ts';
import { type CatalogRecords, type ClusterCatalog, UNFENCED } from '../catalog/catalog.ts';
import { TransactionRecords } from '../catalog/catalog-store.ts';
import { readStandbyRecord } from '../catalog/standby-record.ts';
import { METADATA_TABLET } from '../metadata/metadata.ts';
import { unavailable } from './messages.ts';
import { BACKUP_SECTION, type LastSeal, SEAL_KEY } from './records.ts';
import type { Requests } from './requests.ts';
import {
  isSchedule,
  isScheduleNote,
  isTargetName,
  NO_HISTORY,
  noteEvent,
  noteSeal,
  readSchedule,
  scheduleKey,
} from './schedules.ts';
import { isSupersessionNote, noteSupersession } from './supersession.ts';
import { ledTablet, transact } from './transact.ts';

const lastSeal = recordOf({ time_ms: finite, chain: text, place: optional(text), schedule: orNull(isSchedule) });

export function serveSchedules(requests: Requests, catalog: ClusterCatalog): void {
  const serveOnLeader = <Args>(
    name: string,
    shape: Shape<Args>,
    work: (records: CatalogRecords, args: Args, transaction: Transaction) => unknown,
  ): void =>
    requests.serve(name, shape, async (args) =>
      transact(ledTablet(requests.node, METADATA_TABLET), (transaction) => {
        const records = new TransactionRecords(transaction, BACKUP_SECTION);
        const result = work(records, args, transaction) ?? null;
        records.commit();
        return { result };
      }),
    );
  serveOnLeader('schedule-note', isScheduleNote, noteEvent);
  serveOnLeader('schedule-history', isTargetName, (records, name) => readSchedule(records, name) ?? NO_HISTORY);
  serveOnLeader('schedule-forget', isTargetName, (records, { target, endpoint }) => {
    noteSupersession(records, { target, endpoint });
    return records.delete(scheduleKey({ target, endpoint }));
  });
  serveOnLeader('superseded', isSupersessionNote, (records, note, transaction) =>
    noteSupersession(records, note, readStandbyRecord(transaction)),
  );
  catalog.serve(BACKUP_SECTION, (request, records) => {
    const { time_ms, chain, place, schedule } = request as LastSeal;
    records.put(SEAL_KEY, request);
    if (schedule) noteSeal(records, schedule, { time_ms, chain, ...(place && { place }) });
  });
  requests.serve('sealed', lastSeal, async ({ time_ms, chain, place, schedule }) => {
    const last: LastSeal = { time_ms, chain, place, schedule };
    const noted = catalog.change(BACKUP_SECTION, last, UNFENCED);
    return { result: await noted.catch((error: Error) => Promise.reject(unavailable(error.message))) };
  });
}

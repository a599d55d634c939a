/** What the recovery of a cluster changes in the sections of the catalog that belong to doors, and in those of a standby and of a restore. */

import { BACKUP_SECTION, RESTORE_KEY, type RestoreRecord } from '../cluster/backup/records.ts';
import { STANDBY_KEY, STANDBY_SECTION, type StandbyRecord } from '../cluster/catalog/standby-record.ts';
import type { RecoverSections } from '../cluster/membership/recovery/recovered-metadata.ts';
import { recovered } from '../cluster/standby/transitions.ts';
import { newSpace } from '../doors/cql/schema/ddl-tables.ts';
import { CQL_SECTION } from '../doors/cql/schema/records.ts';
import { recoverGroups } from '../pg/databases/recovered-groups.ts';
import { GROUP_SECTION } from '../pg/group/group-record.ts';

export const recoverSections: RecoverSections = (open, { survivors, lastSpace, lastGroup }) => {
  // A tablet may hold rows of a table that the surviving metadata never heard of. No new table must inherit them.
  const schema = open(CQL_SECTION);
  for (let space = 0; space < lastSpace;) space = newSpace(schema);

  recoverGroups(open(GROUP_SECTION), survivors, lastGroup);

  // A surviving replica may lack rounds that the catalog counts. The restore then offers them all, and each section takes what it lacks.
  const backup = open(BACKUP_SECTION);
  const restore = backup.get(RESTORE_KEY) as RestoreRecord | undefined;
  if (restore?.copy !== undefined) backup.put(RESTORE_KEY, { ...restore, copy: { ...restore.copy, rounds: 0 } });

  const standby = open(STANDBY_SECTION);
  const record = standby.get(STANDBY_KEY) as StandbyRecord | undefined;
  if (record !== undefined) standby.put(STANDBY_KEY, recovered(record));
};

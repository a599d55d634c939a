/** What the recovery of a cluster changes in the sections of the catalog that belong to doors. */
import type { RecoverSections } from '../cluster/membership/recovery/recovered-metadata.ts';
import { newSpace } from '../doors/cql/schema/ddl-tables.ts';
import { CQL_SECTION } from '../doors/cql/schema/records.ts';
import { GROUP_KEY, GROUP_SECTION, readGroup } from '../pg/group/group-record.ts';
import { recoveredGroup } from '../pg/group/recovery.ts';

export const recoverSections: RecoverSections = (open, { survivors, lastSpace }) => {
  // A tablet may hold rows of a table that the surviving metadata never heard of. No new table must inherit them.
  const schema = open(CQL_SECTION);
  for (let space = 0; space < lastSpace; ) space = newSpace(schema);

  const postgres = open(GROUP_SECTION);
  const before = readGroup(postgres);
  if (before === null) return;
  const after = recoveredGroup(before, survivors, postgres.now_ms);
  if (after === null) postgres.delete(GROUP_KEY);
  else postgres.put(GROUP_KEY, after);
};

/** From the checks to a subscription that runs. Each step finds out whether an earlier run has done it (move.ts). */
import { assert } from '../../../base/assert.ts';
import { counted } from '../../../base/count.ts';
import { FolkmootError, messageOf } from '../../../base/errors.ts';
import { listed } from '../../../base/listed.ts';
import { quotedName } from '../database-facts.ts';
import { check } from './checks.ts';
import { createPublication, type Move, type MoveRecord, newMoveName, START_ANEW, writeRecord } from './move.ts';
import { heldBy } from './relations.ts';
import { dropDatabase, removeFromSource } from './removal.ts';
import { planRoles } from './roles.ts';
import { databaseScript, harmlessDifferences, readSchema } from './schema.ts';
import { Outage } from './side.ts';
import { ensureSlot, readSlot } from './slots.ts';
import { readStanding, type Standing } from './standing.ts';
import { enableSubscription, readSubscription, subscribe } from './subscription.ts';
import type { TargetFacts } from './survey.ts';

/** What this run has made in the target, and so may drop again. */
interface Made {
  roles: readonly string[];
  hasDatabase: boolean;
}

/** The checks, and the first change. */
export async function begin(move: Move, standing: Standing): Promise<void> {
  const { source, target, print } = move;
  const tables = (await check(move, standing)).map(({ sql }) => sql);
  const { identity, hasDatabase } = standing.facts;
  const name = newMoveName();
  await createPublication(
    source,
    { name, stage: 'preparing', label: target.label, identity, createsDatabase: !hasDatabase },
    tables,
  );
  print(`publication ${name} created in the source, for ${counted(tables.length, 'table')}`);
}

/** `isNew`: this run has begun the move, and takes it back if the target refuses the roles, the database or the schema. */
export async function prepare(move: Move, isNew: boolean): Promise<MoveRecord> {
  const { source, target, print } = move;
  const { record: found, facts, subscription } = await readStanding(move);
  if (found === undefined || (found.stage !== 'preparing' && subscription === undefined)) {
    throw new FolkmootError('CONFLICT', 'the publication or the subscription of the move is gone', START_ANEW);
  }
  let record = found;
  if (record.stage === 'preparing') {
    const made: Made = { roles: [], hasDatabase: false };
    if (subscription === undefined) {
      await furnish(move, record, facts, made).catch(async (error: unknown) => {
        throw isNew && !(error instanceof Outage) ? await takeBack(move, found, made, error) : error;
      });
    }
    const subscribed = await readSubscription(target);
    assert(subscribed !== undefined, 'the schema comes with the subscription');
    const harmless = await harmlessDifferences(move, subscribed.schemaDigest);
    print("creating the slot, which waits for the source's open transactions");
    await ensureSlot(source, record);
    record = await writeRecord(source, {
      ...record,
      stage: 'following',
      copySlots: subscribed.copySlots,
      harmlessDifferences: harmless,
    });
    print(`slot ${record.name} created in the source`);
  }
  await readSlot(source, record);
  await enableSubscription(move, record.name);
  print('The move goes on in the cluster if this command ends. Run it again to watch, or with --abandon to give up.');
  return record;
}

/** Resolves with the names of the roles that it has created. */
export async function bringRoles(move: Move): Promise<readonly string[]> {
  const { names, script } = await planRoles(move);
  if (names.length === 0) return [];
  await move.target.maintenance.execute(`BEGIN;\n${script}\nCOMMIT;`);
  move.print(`roles created: ${listed(names)}`);
  return names;
}

async function furnish(move: Move, record: MoveRecord, facts: TargetFacts, made: Made): Promise<void> {
  const { source, target, print } = move;
  if (facts.hasDatabase && (await heldBy(target)).length > 0) {
    const text = `the target ${target.label} has got tables since the move began`;
    throw new FolkmootError('CONFLICT', text, 'Use --abandon, and begin again with another database.');
  }
  made.roles = await bringRoles(move);
  if (record.createsDatabase) {
    const [create = '', ...properties] = (await databaseScript(move)).map((statement) => `${statement};\n`);
    if (!facts.hasDatabase) {
      await target.maintenance.execute(create);
      made.hasDatabase = true;
    }
    await target.maintenance.execute(properties.join(''));
    print(`database ${target.name} created, with the locale, owner, settings and privileges of the source`);
  }
  await subscribe(move, record.name, await readSchema(source));
  print('schema and subscription created');
}

/** Resolves with the error to tell. */
async function takeBack(
  move: Move,
  record: MoveRecord,
  { roles, hasDatabase }: Made,
  cause: unknown,
): Promise<unknown> {
  const { subscription } = await readStanding(move);
  // A second run has got further.
  if (subscription !== undefined) return cause;
  if (hasDatabase) await dropDatabase(move);
  if (roles.length > 0) await move.target.maintenance.execute(`DROP ROLE ${roles.map(quotedName).join(', ')};`);
  await removeFromSource(move, record);
  return new FolkmootError(
    'BAD_REQUEST',
    `the move was taken back: ${messageOf(cause)}`,
    'Remove the cause. If the cluster lacks the locale, create the database yourself and add --force.',
    { cause },
  );
}

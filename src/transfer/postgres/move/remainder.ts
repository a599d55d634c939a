/** What logical replication does not bring, and the cutover does. Each step replaces what an earlier try has written. */
import { PassThrough } from 'node:stream';
import type { Content } from './contents.ts';
import type { Move } from './move.ts';
import type { Relation } from './relations.ts';
import { withoutTransactionTimeout } from './schema.ts';
import { block, literal, type Side } from './side.ts';
import { AS_REPLICA } from './subscription.ts';

/** The rows of these tables, and all large objects. */
export async function copyUnfollowed({ source, target }: Move, tables: readonly Relation[]): Promise<void> {
  const selection = tables.length === 0 ? ['--exclude-schema=*'] : tables.map(({ sql }) => `--table=${sql}`);
  const output = new PassThrough();
  const dumped = source.run('pg_dump', ['--data-only', '--blobs', '--encoding=UTF8', ...selection], { output });
  const emptied = tables.map(({ sql, filter }) => `DELETE FROM ONLY ${sql} ${filter ?? ''}\n;`).join('');
  async function* script(): AsyncIterable<Buffer> {
    // pg_dump commits after the large objects, so the role is set for the session.
    yield Buffer.from(`SET session_replication_role = replica; BEGIN; ${emptied}
      SELECT lo_unlink(oid) FROM pg_largeobject_metadata;\n`);
    let head: Buffer | undefined = Buffer.alloc(0);
    for await (const chunk of output) {
      if (head === undefined) yield chunk;
      else head = Buffer.concat([head, chunk]);
      if (head?.includes('SET client_encoding')) {
        yield Buffer.from(withoutTransactionTimeout(head.toString('latin1')), 'latin1');
        head = undefined;
      }
    }
    await dumped;
    yield Buffer.from('\nCOMMIT;\n');
  }
  const loaded = target.execute(script()).finally(() => output.destroy());
  // Whichever fails first makes the other fail.
  await Promise.all([dumped, loaded]).finally(() => Promise.allSettled([dumped, loaded]));
}

/** `values`: those of the same sequences in the source. */
export function setSequences(target: Side, sequences: readonly Relation[], values: readonly Content[]): Promise<void> {
  const calls = values.map(
    ({ rows, digest }, index) =>
      `SELECT setval(${literal(sequences[index]?.sql ?? '')}, ${literal(rows)}, ${literal(digest)});`,
  );
  return target.execute(`BEGIN; ${calls.join('\n')} COMMIT;`);
}

/** With the database's own settings. A view that reads another which is still empty fails, and has its turn again later. */
export function refreshViews(target: Side, views: readonly Relation[]): Promise<void> {
  const refresh =
    block(`DECLARE due text[] := ARRAY[${views.map(({ sql }) => literal(sql)).join(', ')}]::text[]; later text[]; name text;
    BEGIN
      FOREACH name IN ARRAY due LOOP EXECUTE 'REFRESH MATERIALIZED VIEW ' || name || ' WITH NO DATA'; END LOOP;
      WHILE due <> '{}' LOOP
        later := '{}';
        FOREACH name IN ARRAY due LOOP BEGIN
          EXECUTE 'REFRESH MATERIALIZED VIEW ' || name;
        EXCEPTION WHEN object_not_in_prerequisite_state THEN
          later := later || name;
          IF later = due THEN RAISE; END IF;
        END; END LOOP;
        due := later;
      END LOOP;
    END`);
  const own = ['search_path', 'TimeZone', 'DateStyle', 'IntervalStyle', 'lc_monetary', 'bytea_output', 'row_security'];
  return target.execute(`${own.map((name) => `RESET ${name};`).join(' ')} BEGIN; ${AS_REPLICA} ${refresh} COMMIT;`);
}

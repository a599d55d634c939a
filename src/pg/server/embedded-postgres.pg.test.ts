import { describe, expect, test } from 'vitest';
import { PACKAGED_POSTGRES } from '../../../test/support/probes.ts';
import { needs } from '../../../test/support/programs.ts';
import { oneValue, PATIENCE, until, useServers } from './postgres.test-support.ts';

for (const { name, programs } of PACKAGED_POSTGRES) {
  describe.skipIf(programs === null)(`${name}${needs(programs !== null, 'it')}`, PATIENCE, () => {
    const rig = useServers(programs);

    test('a standby is cloned, follows, and is promoted', async () => {
      const primary = await rig.primary('a');
      const standby = await rig.standby('b', primary);
      await primary.setSynchronous(['b'], 1);
      await primary.query('CREATE TABLE t AS SELECT generate_series(1, 1000) AS n');
      await standby.follow(null);
      await primary.fence();
      const { timeline } = await standby.promote();
      expect(timeline).toBe(2);
      await standby.setSynchronous([], 0);
      expect(await oneValue(standby, 'SELECT count(*) FROM t')).toBe('1000');
      // The package has no pg_rewind.
      expect(await primary.rewind(standby.socketFolder)).toBe(false);
    });

    test('a trigger that writes at each log-in keeps nobody from a failover', async () => {
      const primary = await rig.primary('a');
      await primary.query('CREATE TABLE logins (at timestamptz)');
      await primary.query(
        "CREATE FUNCTION note() RETURNS event_trigger LANGUAGE plpgsql AS 'BEGIN INSERT INTO public.logins VALUES (now()); END'",
      );
      await primary.query(
        'CREATE EVENT TRIGGER note ON login EXECUTE FUNCTION note(); ALTER EVENT TRIGGER note ENABLE ALWAYS',
      );
      const standby = await rig.standby('b', primary);
      await standby.follow(null);
      await primary.fence();
      await standby.setSynchronous([], 0);
      await standby.promote();
      expect(await oneValue(standby, 'SELECT count(*) FROM logins')).toBe('0');
    });

    test('a primary that hands over tells its last record, which its standby has', async () => {
      const primary = await rig.primary('a');
      const standby = await rig.standby('b', primary);
      await until(async () => (await primary.replication()).length === 1);
      const last = await primary.handOver();
      expect(last).not.toBeNull();
      await until(async () => (await standby.position()).replayed > (last ?? 0n));
    });

    test('texts are in the order of their code points, on every system, and searches know all of Unicode', async () => {
      const server = await rig.primary('a');
      const sql = `SELECT string_agg(x, '' ORDER BY x) FROM unnest('{a,B,ä,b,A}'::text[]) x`;
      expect(await oneValue(server, sql)).toBe('ABabä');
      expect(await oneValue(server, "SELECT strip(to_tsvector('simple', '„Haus“ fox—jumps'))")).toBe(
        "'fox' 'haus' 'jumps'",
      );
      await server.query('CREATE EXTENSION pg_trgm SCHEMA public');
      expect(await oneValue(server, "SELECT public.similarity('Москва', 'москва')")).toBe('1');
    });
  });
}

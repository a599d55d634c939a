import { connect } from 'node:net';
import { describe, expect, test } from 'vitest';
import { PACKAGED_POSTGRES } from '../../../test/support/probes.ts';
import { needs } from '../../../test/support/programs.ts';
import { oneValue, PATIENCE, until, useServers } from './postgres.test-support.ts';
import { memberSlot } from './slots.ts';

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

    test('a logical slot is copied and outlives its primary, with the lowest wal_level that allows one', async () => {
      const settings = { wal_level: (programs?.majorVersion ?? 0) >= 19 ? 'replica' : 'logical' };
      const primary = await rig.primary('a');
      expect(await primary.keepMemberSlots([memberSlot(2)])).toEqual([]);
      await primary.setSettings(settings);
      await primary.stop('fast');
      await primary.startPrimary();
      const standby = await rig.server('b');
      await standby.clone(() => connect(primary.socketPath), 'b');
      await standby.setSettings(settings);
      await standby.startStandby({ applicationName: 'b', socketFolder: primary.socketFolder });
      await primary.query("SELECT pg_create_logical_replication_slot('changes', 'pgoutput', failover => true)");
      expect(await primary.keepMemberSlots([memberSlot(2)])).toEqual([memberSlot(2)]);
      await until(async () => (await standby.walLevel()) === 'logical');
      await standby.copySlots(memberSlot(2));
      await until(async () => {
        await primary.query(
          "SELECT pg_log_standby_snapshot(); SELECT pg_replication_slot_advance('changes', pg_current_wal_flush_lsn())",
        );
        return (await standby.slots()).length > 0;
      });
      await standby.follow(null);
      await primary.fence();
      await standby.promote();
      expect(await standby.slots()).toMatchObject([{ name: 'changes', isInvalid: false }]);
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

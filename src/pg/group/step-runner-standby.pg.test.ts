import { open } from 'node:fs/promises';
import { connect } from 'node:net';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { silentLogger } from '../../base/log.ts';
import { RealClock } from '../../node/system/real-clock.ts';
import { LogMissing } from '../server/local-server.ts';
import { needsPostgres, PATIENCE, until, useServers } from '../server/postgres.test-support.ts';
import { WireClient } from '../server/wire-client.ts';
import { Activity } from './activity.ts';
import type { Held } from './group-calls.ts';
import type { GroupRecord } from './group-record.ts';
import { changeGroup, type GroupRequest } from './group-rules.ts';
import { StepRunner } from './step-runner.ts';

describe.skipIf(needsPostgres !== '')(`a standby as a member of a group${needsPostgres}`, PATIENCE, () => {
  const rig = useServers();

  /** Node 2, once it follows the primary of epoch 1. */
  async function following(isHeldElsewhere: (held: Held) => boolean = () => false) {
    const primary = await rig.primary('one');
    const systemIdentifier = (await primary.systemIdentifier()) ?? '';
    const requests: GroupRequest[] = [
      { type: 'form', voters: [1, 2, 3].map((node) => ({ node, name: `node${node}` })) },
      { type: 'promoted', epoch: 1, node: 1, timeline: 1, fork: '0', parent: 0, systemIdentifier },
      { type: 'open', epoch: 1, node: 1 },
    ];
    const record = requests.reduce<GroupRecord | null>(
      (before, request) => changeGroup(before, request, 0) as GroupRecord,
      null,
    ) as GroupRecord;
    const catalog = { known: record, newest: record };
    const server = await rig.server('two');
    const member = await StepRunner.open({
      activity: new Activity(new RealClock()),
      clock: new RealClock(),
      logger: silentLogger,
      server,
      stateFile: join(rig.folder, 'member.json'),
      socketFolder: primary.socketFolder,
      connectToPrimary: () => connect(primary.socketPath),
      self: () => 2,
      record: () => catalog.known,
      isRecordCurrent: () => true,
      catchUp: async () => {
        catalog.known = catalog.newest;
        return true;
      },
      history: () => ({ clusterId: 'a', origin: 'a', rolledBack: 0 }),
      isServed: () => false,
      supports: () => true,
      mayVote: () => true,
      witnesses: { suffice: () => false, hasCaughtUp: () => true },
      othersSuffice: () => true,
      holdsLease: () => false,
      tell: () => undefined,
      demand: () => undefined,
      isHeldElsewhere: (_record, held) => isHeldElsewhere(held),
      quiesce: () => Promise.resolve(),
      standbys: () => [],
      hasFollowed: () => undefined,
    });
    member.wake();
    await until(async () => {
      await primary.query("SELECT pg_logical_emit_message(true, 'test', '')");
      return member.report().role === 'standby';
    });
    return { primary, server, member, catalog };
  }

  test('deletes its data when it has been replaced, but not on an old record', async () => {
    const { server, member, catalog } = await following();
    const voters = [1, 3, 4].map((node) => ({ node, name: `node${node}` }));
    const states = new Set<string>();
    server.watch(() => states.add(server.state));
    try {
      catalog.newest = { ...catalog.known, revision: 2 };
      catalog.known = { ...catalog.known, voters, revision: 1 };
      await until(() => catalog.known === catalog.newest && member.follows(1));
      expect(states).not.toContain('absent');
      catalog.newest = { ...catalog.known, voters, revision: 3 };
      catalog.known = catalog.newest;
      await until(() => states.has('absent'));
      expect(await server.exists()).toBe(false);
    } finally {
      await member.stop();
    }
  });

  test('is cut while the primary is out of reach, knows whether its log ends in a record, and follows again', async () => {
    const { primary, server, member } = await following();
    // However slow this machine is.
    server.tryCut = () => server.follow(null).then(() => true);
    const endsWhole = async (): Promise<boolean> => {
      member.notePrimaryLost(1);
      await until(() => member.report().note.includes('disconnected'));
      await until(async () => (await primary.replication()).length === 0);
      expect(member.report().role).toBe('standby');
      const { received, replayed } = await server.position();
      expect(member.endsAt(replayed)).toBe(received === replayed);
      member.notePrimaryLost(0);
      await until(() => member.follows(1));
      expect(member.endsAt(replayed)).toBe(false);
      return received === replayed;
    };
    try {
      await until(endsWhole);
      // Of an open transaction only whole pages are flushed, until something else is.
      await primary.query('BEGIN');
      await until(async () => {
        await primary.query("SELECT pg_logical_emit_message(true, 'test', repeat('x', 2000000))");
        const { received } = await primary.position();
        await until(async () => (await server.position()).received >= received);
        return !(await endsWhole());
      });
    } finally {
      await member.stop();
    }
  });

  test('keeps its readers through a false alarm, and follows again though its cut was never complete', async () => {
    const { primary, server, member } = await following();
    const reader = await WireClient.open(connect(server.socketPath), { user: 'postgres', database: 'postgres' });
    try {
      await server.setSettings({ max_standby_streaming_delay: '-1' });
      await primary.query('CREATE TABLE read (n int)');
      await until(() => reader.query('SELECT * FROM read').then(Boolean, () => false));
      // The replay waits for this reader.
      await reader.query('BEGIN; SELECT * FROM read');
      await primary.query('DROP TABLE read');
      const { received } = await primary.position();
      await until(async () => (await server.position()).received >= received);
      member.notePrimaryLost(1);
      await until(() => member.report().note.includes('disconnected'));
      await reader.query('COMMIT');
      member.notePrimaryLost(0);
      await until(async () => member.follows(1) && (await primary.replication()).length === 1);
      await until(() => server.tryCut());
    } finally {
      reader.close();
      await member.stop();
    }
  });

  test('reports its copies in a row until it follows', async () => {
    const { server, member } = await following();
    const { startStandby } = server;
    const counts: (number | undefined)[] = [];
    server.startStandby = (follow) => {
      counts.push(member.report().copiesInARow);
      return counts.length === 1 ? Promise.reject(new LogMissing('removed')) : startStandby.call(server, follow);
    };
    try {
      member.reinit();
      await until(() => counts.length === 2 && member.isSettled);
      expect([...counts, member.report().copiesInARow]).toEqual([undefined, 2, undefined]);
    } finally {
      await member.stop();
    }
  });

  test('keeps what it has while there is no room for a copy beside it, and nobody else has it', async () => {
    const asked: Held[] = [];
    let isElsewhere = false;
    const { primary, server, member } = await following((held) => {
      asked.push(held);
      return isElsewhere;
    });
    try {
      // More than any disk has free, though nothing of it is there.
      const large = await open(join(rig.folder, 'one', 'data', 'base', 'large'), 'w');
      await large.truncate(8 * 1024 ** 4);
      await large.close();
      const { received } = await primary.position();
      await until(async () => (await server.position()).replayed >= received);
      server.isRefusedLog = () => Promise.resolve(true);
      await until(() => asked.length > 0);
      expect(asked[0]).toEqual(member.report().held);
      expect(BigInt(asked[0]?.lsn ?? 0)).toBeGreaterThanOrEqual(received);
      expect(await server.exists()).toBe(true);
      expect(member.report()).toMatchObject({ role: 'down', note: expect.stringMatching(/no room for a copy/) });
      isElsewhere = true;
      await until(async () => !(await server.exists()));
      expect(member.report().held).toBeUndefined();
    } finally {
      await member.stop();
    }
  });
});

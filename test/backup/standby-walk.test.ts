/**
 * Three clusters of one node go through random orders of forming, following, switching, promoting and returning. Each keeps the options
 * that it was formed with. After every step the primary is backed up, and the others follow it. WALK_SEEDS sets the number of seeds.
 */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { ClusterNode } from 'folkmoot/testing';
import { expect, onTestFinished, test } from 'vitest';
import type { DoctorReport } from '../../src/admin/doctor/checkup.ts';
import { Prng } from '../../src/base/prng.ts';
import { createCalmCluster } from '../support/calm.ts';
import { folkmoot } from '../support/command.ts';
import { connectRedis } from '../support/connect-redis.ts';
import { DEADLINE_MS } from '../support/deadline.ts';

const POLL = { timeout: DEADLINE_MS, interval: 200 };
const STEPS = 8;
/** The first one has every kind of step. */
const SEEDS = Array.from({ length: Number(process.env['WALK_SEEDS'] ?? 1) }, (_, at) => 4 + at);

async function form(target: string, standbyOf?: string) {
  const options = {
    postgres: 'off',
    'backup-to': target,
    'seal-every-ms': 500,
    ...(standbyOf && { 'standby-of': standbyOf }),
  };
  const cluster = await createCalmCluster({ nodes: 1, tablets: 1, options });
  onTestFinished(() => cluster.close());
  const node = cluster.nodes[0] as ClusterNode;
  const admin = `${node.host}:${node.ports.admin}`;
  return {
    cluster,
    node,
    target,
    admin,
    async redis(...words: [string, ...string[]]): Promise<string> {
      const connection = connectRedis({ host: node.host, port: node.ports.redisSingle }, POLL.timeout);
      const reply = await connection.send(...words).finally(() => connection.close());
      return (reply as { text?: string } | null)?.text ?? String(reply);
    },
    async standby(...words: string[]): Promise<string> {
      const { code, stdout, stderr } = await folkmoot('standby', ...words, `--host=${admin}`, '--yes');
      return `${code} ${stdout}${stderr}`;
    },
    async findings(): Promise<string[]> {
      const { findings } = (await (await fetch(`http://${admin}/api/doctor`)).json()) as DoctorReport;
      return findings.filter(({ code }) => /backup|standby/.test(code)).map(({ problem }) => problem);
    },
  };
}
type Member = Awaited<ReturnType<typeof form>>;

class Walk {
  readonly folder = mkdtempSync(join(tmpdir(), 'folkmoot-walk-'));
  primary!: Member;
  standbys: Member[] = [];
  #targets = 0;
  #log = '';

  newTarget(): string {
    return join(this.folder, `target-${++this.#targets}`);
  }

  async begin(): Promise<void> {
    this.primary = await form(this.newTarget());
    this.standbys = [
      await form(this.newTarget(), this.primary.target),
      await form(this.newTarget(), this.primary.target),
    ];
  }

  /** The key is a log of all steps, so a cluster that has it has lost none. */
  async expectSound(step: string): Promise<void> {
    this.#log += `${step};`;
    expect(await this.primary.redis('APPEND', 'log', `${step};`), this.#log).toBe(String(this.#log.length));
    for (const each of this.standbys) await expect.poll(() => each.redis('GET', 'log'), POLL).toBe(this.#log);
    for (const each of [this.primary, ...this.standbys]) await expect.poll(each.findings, POLL).toEqual([]);
  }

  async switchTo(next: Member, other: Member): Promise<void> {
    expect(await next.standby('switch', `--primary=${this.primary.admin}`)).toMatch(/^0 .*no write was lost/s);
    this.standbys = [this.primary, other];
    this.primary = next;
    await this.follow(other);
  }

  async promote(next: Member, other: Member, returns: boolean): Promise<void> {
    let old = this.primary;
    await old.cluster.kill(old.node);
    expect(await next.standby('promote')).toMatch(/^0 /);
    expect(await other.standby('promote')).toMatch(/^1 .*has been promoted in place.*--force/s);
    this.primary = next;
    await this.follow(other);
    if (returns) {
      await old.cluster.start(old.node);
      await this.follow(old);
    } else old = await this.rebuild(old);
    this.standbys = [old, other];
  }

  /** From empty machines, and at first with the old `--backup-to`. */
  async rebuild(lost: Member): Promise<Member> {
    await lost.cluster.close();
    const careless = await form(lost.target, this.primary.target);
    expect((await careless.findings()).join()).toContain('holds the backups of another cluster');
    await expect
      .poll(() => careless.standby('switch', `--primary=${this.primary.admin}`), POLL)
      .toMatch(/^1 .*holds the backups of another cluster.*Nothing was changed/s);
    await careless.cluster.close();
    return form(this.newTarget(), this.primary.target);
  }

  async rehearse(standby: Member): Promise<void> {
    expect(await standby.standby('promote', '--keep-primary')).toMatch(/^0 /);
    expect(await standby.redis('SET', 'log', 'rehearsed')).toBe('OK');
    await this.follow(standby);
  }

  /** It is refused until the new primary has begun its backup. */
  async follow(member: Member): Promise<void> {
    await expect.poll(() => member.standby('follow', this.primary.target), POLL).toMatch(/^0 /);
  }
}

test.each(SEEDS)(
  'three clusters stay backed up and followed in the order of seed %i',
  async (seed) => {
    const random = new Prng(seed);
    const walk = new Walk();
    onTestFinished(() => rmSync(walk.folder, { recursive: true }));
    await walk.begin();
    await walk.expectSound('form');
    for (let count = 0; count < STEPS; count += 1) {
      const [next, other] = (random.chance(0.5) ? walk.standbys : walk.standbys.toReversed()) as [Member, Member];
      const step = random.pick(['switch', 'switch', 'switch', 'promote and return', 'promote and rebuild', 'rehearse']);
      if (step === 'switch') await walk.switchTo(next, other);
      else if (step === 'rehearse') await walk.rehearse(next);
      else await walk.promote(next, other, step === 'promote and return');
      await walk.expectSound(step);
    }
  },
  900_000,
);

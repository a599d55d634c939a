/** A node forwards its clients' writes, and its machine sleeps before the replies arrive. */
import { expect, test } from 'vitest';
import { Prng } from '../src/base/prng.ts';
import { RespError } from '../src/clients/redis/resp-connection.ts';
import { METADATA_TABLET } from '../src/cluster/metadata/metadata.ts';
import type { Machine, NodeProcess } from './cluster/machine.ts';
import type { SimWorld } from './cluster/sim-world.ts';
import { ClientMachine } from './doors/client-machine.ts';
import { DOOR_PORTS } from './doors/make-door.ts';
import { Injector } from './faults/injector.ts';
import { inWorld } from './scene.test-support.ts';

const TABLET = METADATA_TABLET + 1;
const SLEEP_MS = 6_000;

interface Sleep {
  /** As in a virtual machine that is paused. */
  readonly stopsWallClock: boolean;
  /** Their memories then begin after the write, and they have forgotten nothing. */
  readonly restartsOthers: boolean;
}

function pushAndSleep(world: SimWorld, { stopsWallClock, restartsOthers }: Sleep): unknown[] {
  const { scheduler, machines, links } = world;
  // Other writes would keep the page of the receipt.
  world.loadIsOver = true;
  world.start();
  world.run(3_000);
  const leader = (world.leaderOf(TABLET) as NodeProcess).machine;
  const sender = machines.find((other) => other !== leader) as Machine;
  const line = new ClientMachine(world, new Prng(1), 120_000).respLine(sender.host, DOOR_PORTS.redisSingle);
  const replies: unknown[] = [];
  const send = (...command: string[]): void => {
    const keep = (reply: unknown): number => replies.push(reply instanceof RespError ? reply.text : reply);
    line.send(...command).then(keep, keep);
  };
  const awaitReplies = (count: number): unknown => world.run(scheduler.now_ms + 15_000, () => replies.length >= count);
  send('RPUSH', 'list', 'first');
  awaitReplies(1);

  links.clog(leader.number, sender.number);
  send('RPUSH', 'list', 'second');
  world.run(scheduler.now_ms + 50);
  new Injector(world, []).sleep(sender, SLEEP_MS);
  if (stopsWallClock) sender.clock.wallError_ms -= SLEEP_MS;
  links.unclog(leader.number, sender.number);
  if (restartsOthers) {
    world.run(scheduler.now_ms + 2_000);
    for (const other of machines.filter((machine) => machine !== sender)) {
      other.crash(false);
      other.start();
    }
  }
  awaitReplies(2);
  world.run(scheduler.now_ms + 2_000);
  send('LLEN', 'list');
  awaitReplies(3);
  return replies;
}

test.each<Sleep>([
  { stopsWallClock: false, restartsOthers: false },
  { stopsWallClock: true, restartsOthers: false },
  { stopsWallClock: true, restartsOthers: true },
])('a write whose sender has slept for longer than its receipt is kept is not repeated (%o)', async (sleep) => {
  const replies = await inWorld((world) => pushAndSleep(world, sleep), { door: 'redis', requestTimeout_ms: 1_000 }, 2);
  expect(replies).toEqual([1, expect.stringMatching(/TIMEOUT/), 2]);
});

test('a sender that has been idle while others wrote still learns that its write never arrived', async () => {
  const reply = await inWorld(
    (world) => {
      const { scheduler, machines, links, network } = world;
      world.loadIsOver = true;
      world.start();
      world.run(3_000);
      const leader = (world.leaderOf(TABLET) as NodeProcess).machine;
      const [idle, busy] = machines.filter((other) => other !== leader) as [Machine, Machine];
      const clients = new ClientMachine(world, new Prng(1), 120_000);
      let last: unknown;
      const increment = ({ host }: Machine): void =>
        void clients
          .respLine(host, DOOR_PORTS.redisSingle)
          .send('INCR', 'n')
          .then((answer) => {
            last = answer;
          });
      // Its receipt is forgotten by the time of the next write.
      world.run(scheduler.now_ms + 3_000);
      increment(busy);
      world.run(scheduler.now_ms + SLEEP_MS);
      links.clog(idle.number, leader.number);
      increment(idle);
      world.run(scheduler.now_ms + 50);
      network.breakConnections(idle.number, leader.number);
      links.unclog(idle.number, leader.number);
      world.run(scheduler.now_ms + 3_000);
      return last;
    },
    { door: 'redis', requestTimeout_ms: 1_000 },
    2,
  );
  expect(reply).toBe(2);
});

test('a sender whose replies fill the memory of receipts many times a second still learns that its write never arrived', async () => {
  const reply = await inWorld(
    (world) => {
      const { scheduler, machines, links, network } = world;
      world.loadIsOver = true;
      world.start();
      world.run(6_000);
      const leader = (world.leaderOf(TABLET) as NodeProcess).machine;
      const sender = machines.find((other) => other !== leader) as Machine;
      const line = new ClientMachine(world, new Prng(1), 120_000).respLine(sender.host, DOOR_PORTS.redisSingle);
      for (let count = 0; count < 40; count += 1) {
        void line.send('GETSET', 'job', 'x'.repeat(4_000));
        world.run(scheduler.now_ms + 5);
      }
      // The 0.2 s of writes are over, and nothing is forgotten from here on.
      world.run(scheduler.now_ms + 20);
      let last: unknown;
      links.clog(sender.number, leader.number);
      void line.send('INCR', 'n').then((answer) => {
        last = answer;
      });
      world.run(scheduler.now_ms + 50);
      network.breakConnections(sender.number, leader.number);
      links.unclog(sender.number, leader.number);
      world.run(scheduler.now_ms + 3_000);
      return last;
    },
    { door: 'redis', receiptBytes: 64 * 1024 },
    2,
  );
  expect(reply).toBe(1);
});

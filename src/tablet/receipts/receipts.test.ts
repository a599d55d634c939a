import { describe, expect, it, vi } from 'vitest';
import { Outcome, Probe, put, Rig, type Station } from '../host-rig.test-support.ts';
import { ReceiptWriter, readReceipts } from './receipt-format.ts';
import { ReceiptMemory, ReceiptPool, type Recollection } from './receipt-memory.ts';

const CALLER = 9;

function write(call: number, text: string): Probe {
  return new Probe((transaction) => {
    transaction.put(`k${call}`, Buffer.from(text));
    const room = transaction.addReceipt?.(CALLER, call, text.length);
    room?.bytes.write(text, room.at);
    return text;
  });
}

const textsOf = ({ receipts }: Recollection): string[] =>
  Array.from(readReceipts(Buffer.concat(receipts)), ({ call, bytes }) => `${call} ${bytes}`);

/** Submits a question, and gives a function that waits for its answer. */
function ask(rig: Rig, station: Station, ...calls: number[]): () => Promise<Recollection> {
  let memory: ReceiptMemory | undefined;
  let answer: Recollection | undefined;
  station.tablet.submit({
    execute: (transaction) => {
      memory = transaction.awaitReceipts?.();
    },
    complete: (outcome) => {
      expect(outcome).toBe(Outcome.done);
      answer = memory?.recall(CALLER, new Set(calls));
    },
  });
  return async () => {
    await rig.until(() => answer !== undefined);
    return answer as Recollection;
  };
}

async function threeNodes(options = {}): Promise<Rig> {
  const rig = new Rig(3, options);
  await rig.found([1, 2, 3]);
  await rig.elect(1);
  await rig.pass(500);
  return rig;
}

async function handTo(rig: Rig, node: number): Promise<Station> {
  const { tablet } = rig.station(node);
  rig.leader().tablet.transferLeadership(tablet.replica);
  await rig.until(() => tablet.serving);
  return rig.station(node);
}

describe('a leader', () => {
  it('has the receipts of what its predecessor has committed, and of nothing else', async () => {
    const rig = await threeNodes();
    const sentAt_ms = rig.clock.monotonic_ms();
    await rig.run(rig.leader(), write(1, 'committed'));
    rig.partition([1], [2, 3]);
    rig.station(1).tablet.submit(write(2, 'lost'));
    await rig.pass(20);
    rig.crash(1);
    const answer = await ask(rig, await rig.elect(), 1, 2)();
    expect(textsOf(answer)).toEqual(['1 committed']);
    expect(answer.completeFor_ms).toBeGreaterThan(rig.clock.monotonic_ms() - sentAt_ms);
  });

  it('answers behind the writes that are in flight, and those that are not yet proposed', async () => {
    const rig = await threeNodes();
    const { tablet } = rig.leader();
    tablet.submit(write(1, 'proposed'));
    tablet.seal();
    const first = ask(rig, rig.leader(), 1);
    tablet.submit(write(2, 'open'));
    const second = ask(rig, rig.leader(), 2);
    expect([textsOf(await first()), textsOf(await second())]).toEqual([['1 proposed'], ['2 open']]);
  });

  it('vouches for nothing before its restart', async () => {
    const rig = await threeNodes({ flushInterval_ms: 20 });
    await rig.run(rig.leader(), write(1, 'stored'));
    await rig.pass(500);
    rig.crash(2);
    const restartedAt_ms = rig.clock.monotonic_ms();
    await rig.start(rig.station(2));
    await rig.pass(1_000);
    const { completeFor_ms } = await ask(rig, await handTo(rig, 2), 1)();
    expect(completeFor_ms).toBeLessThanOrEqual(rig.clock.monotonic_ms() - restartedAt_ms);
  });

  it('vouches for nothing that it has got by a snapshot', async () => {
    const rig = await threeNodes({ retainedLogBytes: 1, flushInterval_ms: 20 });
    rig.partition([3], [1, 2]);
    await rig.run(rig.leader(), write(1, 'skipped'));
    const committedAt_ms = rig.clock.monotonic_ms();
    for (let i = 0; i < 40; i++) {
      for (let j = 0; j < 10; j++) rig.leader().tablet.submit(put(`m${i}-${j}`, 'x'.repeat(4_000)));
      await rig.pass(20);
    }
    await rig.until(() => rig.leader().tablet.raft.firstIndex > rig.station(3).tablet.raft.lastIndex + 2);
    rig.heal();
    await rig.until(() => rig.appliedAt(3, 'm39-9') !== undefined);
    await rig.pass(200);
    const answer = await ask(rig, await handTo(rig, 3), 1)();
    expect(textsOf(answer)).toEqual([]);
    expect(answer.completeFor_ms).toBeLessThan(rig.clock.monotonic_ms() - committedAt_ms);
  });
});

it("a leader's log tells of a key only as far back as it reaches, and not past a write in flight", async () => {
  const rig = await threeNodes({ flushInterval_ms: 20 });
  const { appliedIndex, term } = rig.leader().tablet.raft;
  const leader = await handTo(rig, 2);
  const isUnwritten = (key: string, ofTerm = term): boolean => {
    const probe = new Probe(({ history }) => String(history?.isUnwrittenSince(key, appliedIndex, ofTerm)));
    leader.tablet.submit(probe);
    return probe.seen === 'true';
  };
  await rig.run(leader, put('committed', '1'));
  const comesAndGoes = new Probe((transaction) => {
    transaction.put('range', Buffer.from('1'));
    transaction.deleteRange('ra', 'rb');
    return undefined;
  });
  await rig.run(leader, comesAndGoes);
  leader.tablet.submit(put('in flight', '1'));
  expect(['quiet', 'committed', 'range', 'in flight'].filter((key) => isUnwritten(key))).toEqual(['quiet']);
  expect(isUnwritten('quiet', term - 1)).toBe(false);
  await rig.until(() => leader.tablet.raft.firstIndex > appliedIndex + 1);
  expect(isUnwritten('quiet')).toBe(false);
});

it('a search of the log for many keys is announced as long work, so that peers do not take the leader for stuck', async () => {
  const rig = await threeNodes();
  const { appliedIndex, term } = rig.leader().tablet.raft;
  const leader = await handTo(rig, 2);
  for (let key = 0; key < 20; key += 1) await rig.run(leader, put(`written ${key}`, '1'));
  const announce = vi.spyOn(leader.host.work, 'announce');
  const keys = Array.from({ length: 100 }, (_, key) => `absent ${key}`);
  const probe = new Probe(({ history }) =>
    String(keys.every((key) => history?.isUnwrittenSince(key, appliedIndex, term))),
  );
  leader.tablet.submit(probe);
  expect(probe.seen).toBe('true');
  expect(announce).toHaveBeenCalled();
});

describe('the receipts of a node', () => {
  function pool(bytes_max: number) {
    const clock = { now_ms: 0, monotonic_ms: () => clock.now_ms };
    return { clock, pool: new ReceiptPool(clock, bytes_max, 10_000) };
  }

  function add(memory: ReceiptMemory, call: number, length: number, node = CALLER): void {
    const writer = new ReceiptWriter();
    writer.reserve(node, call, length);
    writer.bytes.fill('r', writer.at, writer.at + length);
    const bytes = writer.finish();
    memory.add(bytes, 0, bytes.length);
  }

  it('keep to their memory at the cost of the busiest tablet, which knows what it has forgotten', () => {
    const { clock, pool: all } = pool(64 * 1024);
    const [quiet, busy] = [new ReceiptMemory(all), new ReceiptMemory(all)];
    add(quiet, 1, 3);
    for (let call = 1; call <= 1_000; call += 1) {
      clock.now_ms = call;
      add(busy, call, 1_000);
      expect(all.bytes).toBeLessThanOrEqual(64 * 1024);
    }
    expect(quiet.recall(CALLER, new Set([1]))).toMatchObject({ receipts: { length: 1 }, completeFor_ms: 1_000 });
    const { receipts, completeFor_ms } = busy.recall(CALLER, new Set(Array.from({ length: 1_001 }, (_, at) => at)));
    expect(receipts.length).toBeGreaterThan(50);
    expect(completeFor_ms).toBe(receipts.length);
  });

  it('that had to make room cast doubt on their own calls for good, and at first on no others', () => {
    const { clock, pool: all } = pool(64 * 1024);
    const memory = new ReceiptMemory(all);
    const completeSince_ms = (call: number, node = CALLER): number =>
      clock.now_ms - memory.recall(node, new Set([call])).completeFor_ms;
    const addLarge = (at_ms: number, call: number): void => {
      clock.now_ms = at_ms;
      add(memory, call, 70_000);
    };
    addLarge(1, 1_000_002);
    addLarge(2, 1_000_001);
    // The caller has restarted.
    addLarge(3, 7);
    expect([1_000_001, 1_000_002, 7, 8, 1_000_003].map((call) => completeSince_ms(call))).toEqual([2, 2, 3, 0, 0]);
    expect(completeSince_ms(7, CALLER + 1)).toBe(0);
    addLarge(20_000, 2_000_000);
    expect([7, 8].map((call) => completeSince_ms(call))).toEqual([3, 3]);
  });

  it('expire, and are told apart by their node', () => {
    const { clock, pool: all } = pool(64 * 1024);
    const memory = new ReceiptMemory(all);
    clock.now_ms = 5_000;
    add(memory, 1, 1);
    add(memory, 1, 2, CALLER + 1);
    clock.now_ms = 15_000;
    all.expire();
    expect(textsOf(memory.recall(CALLER, new Set([1])))).toEqual(['1 r']);
    clock.now_ms = 16_000;
    all.expire();
    expect([all.bytes, memory.recall(CALLER, new Set([1]))]).toEqual([0, { receipts: [], completeFor_ms: 11_000 }]);
  });
});

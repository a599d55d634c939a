/** Targets with backups that were made under a wrong clock. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { Envelope } from './envelope.ts';
import { chainName, Files } from './files.ts';
import { FolderTarget } from './folder-target.ts';
import { openRepository } from './repository.ts';
import { keptChains, parseRetention } from './retention.ts';
import type { Seal } from './types.ts';

const DAY_MS = 86_400_000;
const NOW_MS = Date.now();
/** Days from now. */
const day = (days: number): number => NOW_MS + days * DAY_MS;

async function newTarget() {
  const target = mkdtempSync(join(tmpdir(), 'folkmoot-order-'));
  onTestFinished(() => rmSync(target, { recursive: true }));
  const repository = await openRepository({ target }, { create: true });
  const warnings: string[] = [];
  const warn = (text: string) => void warnings.push(text);
  const write = async (days: number, parent: Seal | null = null, rule?: string): Promise<Seal> => {
    const writer = await repository.openWriter('one');
    const chain = parent?.chain ?? writer.newChain(day(days));
    const seal = await writer.commit({ chain, parent, time_ms: day(days), pause_ms: 0, parts: {} });
    if (rule !== undefined) await writer.prune(parseRetention(rule), warn);
    await writer.close();
    return seal;
  };
  /** As releases before 0.5 name it. */
  const writeOld = async (days: number, parent: Seal | null = null): Promise<Seal> => {
    const [chain, number] = [parent?.chain ?? chainName(day(days)), (parent?.number ?? 0) + 1];
    const name = `seals/${chain}/${String(number).padStart(8, '0')}-${day(days)}-0123abcd`;
    const seal = { name, chain, number, time_ms: day(days), parent: parent?.name ?? null, clusterId: 'one' };
    await new Files(new FolderTarget(target), new Envelope(undefined)).putJson(name, { ...seal, parts: {} });
    return seal as Seal;
  };
  const days = async () => (await repository.seals()).map(({ time_ms }) => (time_ms - NOW_MS) / DAY_MS);
  return { target, repository, warnings, warn, write, writeOld, days };
}

test.each(['write', 'writeOld'] as const)('a backup from the future (%s) is named, and displaces none', async (how) => {
  const { repository, warnings, warn, write, days, ...rest } = await newTarget();
  await write(-9);
  const wrong = await (how === 'write' ? write : rest.writeOld)(3_650);
  for (const each of [-5, -4, -3, -2, -1]) await write(each, null, 'within=0,daily=2');
  expect(await days()).toEqual([3_650, -2, -1]);
  expect(warnings).toContainEqual(expect.stringContaining(`leaves them: ${wrong.chain}`));
  warnings.length = 0;
  expect((await repository.findSeal(undefined, warn)).time_ms).toBe(day(-1));
  expect(warnings).toEqual([expect.stringContaining(`a clock was wrong: backup ${wrong.chain}`)]);
  expect((await repository.findSeal(day(-1.5))).time_ms).toBe(day(-2));
});

test('a cluster whose clock jumps ahead does not end the window of --keep', async () => {
  const { write, days } = await newTarget();
  for (const each of [-9, -4, -2, -1]) await write(each);
  await write(3_650, null, 'within=3d');
  expect(await days()).toEqual([-4, -2, -1, 3_650]);
});

test('a backup from the past is the newest, and is not taken for a later --time', async () => {
  const { repository, write, days } = await newTarget();
  for (const each of [-2, -1]) await write(each);
  await write(-3_650, null, 'within=0');
  expect(await days()).toEqual([-2, -1, -3_650]);
  expect((await repository.findSeal()).time_ms).toBe(day(-3_650));
  expect((await repository.findSeal(day(-1.5))).time_ms).toBe(day(-2));
  await write(0, null, 'within=0');
  expect(await days()).toEqual([0]);
});

test('a chain has true times again when the clock has come back', async () => {
  const { write, days } = await newTarget();
  await write(-1, await write(3_650, await write(-2)));
  expect(await days()).toEqual([-2, 3_650, -1]);
});

test('releases can take turns at a target', async () => {
  const { write, writeOld, days } = await newTarget();
  await write(-1, await writeOld(-2, await write(-3, await writeOld(-4))));
  await writeOld(0);
  expect(await days()).toEqual([-4, -3, -2, -1, 0]);
});

test('a backup from the future does not stand in for later ones that are gone', async () => {
  const { target, repository, write } = await newTarget();
  await write(3_650);
  await write(-1);
  const seal = await repository.findSeal(day(-1));
  rmSync(join(target, 'seals', seal.chain), { recursive: true });
  const opened = openRepository({ target }, { history: async () => ({ isOpened: true, seal }) });
  await expect(opened).rejects.toMatchObject({ code: 'BACKUP_HISTORY_LOST' });
});

test('when all clocks jump ahead, the window of --keep goes on from where it was', () => {
  const kept = (...days: number[]) => {
    const seals = days.map((each) => ({ name: '', chain: `${each}`, number: 1, time_ms: day(each), place: '' }));
    return [...keptChains(seals, parseRetention('within=2d'), day(days.at(-1) ?? 0))].map(Number).sort((a, b) => a - b);
  };
  expect(kept(-5, -4, -3, -2, -1, 900)).toEqual([-3, -2, -1, 900]);
  expect(kept(-5, -4, -3, -2, -1, 900, 901)).toEqual([-2, -1, 900, 901]);
  expect(kept(-5, -4, -3, -2, -1, 900, 901, 902)).toEqual([900, 901, 902]);
});

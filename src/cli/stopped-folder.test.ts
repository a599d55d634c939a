import {
  chownSync,
  existsSync,
  linkSync,
  mkdirSync,
  mkdtempSync,
  renameSync,
  rmSync,
  statSync,
  symlinkSync,
  utimesSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { withStoppedFolder } from './stopped-folder.ts';

const ACCOUNT = 54_321;

const listing = vi.hoisted(() => ({ after: (_names: string[]): void => undefined }));
vi.mock('node:fs/promises', async (original) => {
  const real = await original<typeof import('node:fs/promises')>();
  const readdir = async (path: string, options: never) => {
    const entries: (string | { name: string })[] = await real.readdir(path, options);
    listing.after(entries.map((entry) => (typeof entry === 'string' ? entry : entry.name)));
    return entries;
  };
  return { ...real, readdir };
});

test.runIf(process.getuid?.() === 0)(
  "what root makes in a node's folder goes to the node's account, also after a failure",
  async () => {
    const root = mkdtempSync(join(tmpdir(), 'folkmoot-owner-'));
    onTestFinished(() => rmSync(root, { recursive: true }));
    const at = (name: string): string => join(root, 'data', name);
    mkdirSync(at(''));
    for (const name of ['node.json', 'older', '../outside']) writeFileSync(at(name), '');
    chownSync(at('node.json'), ACCOUNT, ACCOUNT);
    utimesSync(at('older'), 0, 0);
    symlinkSync(at('../outside'), at('link'));
    const work = async (): Promise<void> => {
      rmSync(at('node.json'));
      mkdirSync(at('store'));
      for (const name of ['node.json', 'store/log']) writeFileSync(at(name), '');
      throw new Error('interrupted');
    };
    await expect(withStoppedFolder(at(''), work)).rejects.toThrow();
    const owners = ['node.json', 'store', 'store/log', 'older', '../outside'].map((name) => statSync(at(name)).uid);
    expect(owners).toEqual([ACCOUNT, ACCOUNT, ACCOUNT, 0, 0]);
  },
);

test.runIf(process.getuid?.() === 0 && process.platform === 'linux').each(['hard link', 'store', 'log'])(
  'a file outside the folder stays with root (%s)',
  async (when) => {
    const root = mkdtempSync(join(tmpdir(), 'folkmoot-owner-'));
    onTestFinished(() => rmSync(root, { recursive: true }));
    const at = (name: string): string => join(root, 'data', name);
    for (const name of ['store', '../outside']) mkdirSync(at(name), { recursive: true });
    for (const name of ['node.json', 'store/log', '../outside/log']) writeFileSync(at(name), '');
    for (const name of ['node.json', 'store']) chownSync(at(name), ACCOUNT, ACCOUNT);
    await withStoppedFolder(at(''), async () => {
      if (when === 'hard link') linkSync(at('../outside/log'), at('linked'));
      // A link takes the place of the folder just after that name was listed.
      listing.after = (names) => {
        if (!names.includes(when)) return;
        listing.after = () => undefined;
        renameSync(at('store'), at('moved'));
        symlinkSync(at('../outside'), at('store'));
      };
    });
    expect(statSync(at('../outside/log')).uid).toBe(0);
  },
);

test('a mistyped folder is named as missing, and is not made', async () => {
  const root = mkdtempSync(join(tmpdir(), 'folkmoot-mistyped-'));
  onTestFinished(() => rmSync(root, { recursive: true }));
  const data = join(root, 'dtaa');
  await expect(withStoppedFolder(data, async () => undefined)).rejects.toMatchObject({
    code: 'FOLDER_UNUSABLE',
    message: `there is no folder ${data}`,
    cure: expect.stringContaining('--data'),
  });
  expect(existsSync(data)).toBe(false);
});

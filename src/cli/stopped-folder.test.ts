import { chownSync, mkdirSync, mkdtempSync, rmSync, statSync, symlinkSync, utimesSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { withStoppedFolder } from './stopped-folder.ts';

const ACCOUNT = 54_321;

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

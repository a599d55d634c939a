import { isAbsolute, resolve } from 'node:path';
import { expect, test } from 'vitest';
import { socketFolderIn } from './postgres.ts';

test.each(['data/postgres', `${'long'.repeat(30)}/postgres`])(
  'standbys get an absolute path to the primary from %s',
  (folder) => {
    expect(isAbsolute(socketFolderIn(folder))).toBe(true);
    expect(socketFolderIn(folder)).toBe(socketFolderIn(resolve(folder)));
  },
);

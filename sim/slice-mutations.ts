/** Mistakes in the slices with which snapshots and backups move the store's blocks. */
import type { Edit, Mutation } from './mutation.ts';

const edit = (file: string, find: string, replace: string): Edit => ({ file: `src/${file}`, find, replace });
const inSeeds = (name: string, ...edits: Edit[]): Mutation => ({ name, focus: 'snapshots', edits });
const inTests = (name: string, ...edits: Edit[]): Mutation => ({
  name,
  testFile: 'src/storage/slices/slices.test.ts',
  edits,
});

const BLOCKS = 'storage/lsm/stored-blocks.ts';
const ENTRIES = 'storage/slices/slice-entries.ts';

const SENDER_CHECKS_NO_BLOCK = edit(
  'storage/lsm/sorted-file.ts',
  'if (checkedBody(stored.subarray(at, at + bytes), this.#salt, position) === null) fail();',
  '',
);
const RECEIVER_CHECKS_NO_VALUE = edit(ENTRIES, 'checkedBody(block, salt, position)', 'block.subarray(0, -5)');

export const SLICE_MUTATIONS: readonly Mutation[] = [
  inSeeds('slice-has-its-runs-in-the-wrong-order', edit(BLOCKS, 'return runs.reverse();', 'return runs;')),
  inSeeds(
    'slice-lacks-the-overlay',
    edit('storage/slices/read-slice.ts', 'this.#addChange(key, cells.take(key));', 'cells.take(key);'),
  ),
  {
    name: 'damaged-block-of-a-slice-is-not-checked',
    lasting: 'does not reach a new replica',
    edits: [SENDER_CHECKS_NO_BLOCK, RECEIVER_CHECKS_NO_VALUE],
  },
  inTests('sender-of-a-slice-checks-no-block', SENDER_CHECKS_NO_BLOCK),
  inTests('receiver-of-a-slice-checks-no-value', RECEIVER_CHECKS_NO_VALUE),
  inTests('slice-shows-what-a-range-hides', edit(BLOCKS, 'if (deleted !== null) hidden.push(deleted);', '')),
  inTests('block-is-taken-with-foreign-keys', edit(ENTRIES, 'range === undefined || last >= range.hi', '!range')),
  inTests(
    'ingestion-drops-newer-deletions',
    edit('storage/lsm/jobs.ts', 'value === null && depth === 0', 'value === null'),
  ),
];

/** Mistakes in the store of sorted files, which its own property tests have to catch. */
import type { Mutation } from './mutation.ts';

const mistake = (name: string, file: string, find: string, replace: string): Mutation => ({
  name,
  testFile: 'src/storage/lsm/lsm-store.property.test.ts',
  edits: [{ file: `src/storage/lsm/${file}`, find, replace }],
});

export const STORE_MUTATIONS: readonly Mutation[] = [
  mistake('merge-drops-deletions-early', 'jobs.ts', '(input.isFull || deleted.has(key))', 'true'),
  mistake('merge-drops-deleted-ranges', 'jobs.ts', 'if (!input.isFull) output.delete(deleted.toArray());', ''),
  mistake('merge-takes-the-older-version', 'merged-runs.ts', 'key >= firstKey', 'key > firstKey'),
  mistake('merge-outlives-its-inputs', 'layout.ts', 'stripe.runs[first + at] !== run))', 'at < 0 && !run))'),
  mistake('range-drops-a-run-that-it-only-touches', 'layout.ts', '.every(isCovered)', '.some(isCovered)'),
  mistake('range-reaches-beyond-its-run', 'sorted-file.ts', 'clipped(this.index.deleted, run)', 'this.index.deleted'),
  mistake('cut-forgets-newer-runs', 'layout.ts', 'runs: [...parts, output]', 'runs: [output]'),
  mistake('manifest-forgets-the-next-job', 'manifest.ts', 'out.text(String(nextJob));', "out.text('1');"),
  mistake(
    'files-go-before-the-manifest',
    'store-state.ts',
    'await this.#disk.replaceFile(path, stored);',
    `for (const file of filesOf(this.stripes).keys())
        if (!filesOf(stripes).has(file)) await this.#disk.remove(this.#files.pathOf(file));
      await this.#disk.replaceFile(path, stored);`,
  ),
  mistake(
    'damaged-block-counts-as-empty',
    'sorted-file.ts',
    'this.#fail(block, rangeOfKey(text));',
    'return undefined;',
  ),
  mistake('cache-keeps-what-it-overwrites', 'block-cache.ts', 'position + needed - size', 'position - size'),
  mistake('skip-counts-deletions', 'file-index.ts', ' - this.#between(first, end, Column.tombstones);', ';'),
  mistake('skip-passes-newer-entries', 'merged-runs.ts', 'current.skip(end, most)', 'current.skip(this.#hi, most)'),
];

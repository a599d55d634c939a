/** Mistakes in the store of sorted files, which its own tests or the seeds have to catch. */
import type { Mutation } from './mutation.ts';

const mistake = (name: string, file: string, find: string, replace: string): Mutation => ({
  name,
  testFile: 'src/storage/lsm/lsm-store.property.test.ts',
  edits: [{ file: `src/storage/lsm/${file}`, find, replace }],
});

/** One that the tests with these words in their names catch. */
const inTests = (lasting: string, mutation: Mutation, testFile = 'src/storage/lsm/lsm-store.test.ts'): Mutation => ({
  ...mutation,
  lasting,
  testFile,
});

const EDITS = 'manifest-files.ts';
const LOST_EDIT = ['Buffer.concat([before.tail, ...edits])', 'Buffer.concat(edits)'] as const;
const LARGE_TESTS = 'src/storage/lsm/large-store.test.ts';
const SCRUBBER = '../../tablet/flush/store-scrubber.ts';
const SCRUBBER_TESTS = 'src/tablet/flush/store-scrubber.test.ts';

export const STORE_MUTATIONS: readonly Mutation[] = [
  mistake('merge-drops-deletions-early', 'jobs.ts', '(input.isFull || deleted.has(key))', 'true'),
  mistake('merge-drops-deleted-ranges', 'jobs.ts', 'if (!input.isFull) output.delete(deleted.toArray());', ''),
  mistake('merge-takes-the-older-version', 'merged-runs.ts', 'key >= firstKey', 'key > firstKey'),
  inTests(
    'does not bring back',
    mistake('merge-outlives-its-inputs', 'layout.ts', 'stripe.runs[first + at] !== run))', 'at < 0 && !run))'),
  ),
  mistake('range-drops-a-run-that-it-only-touches', 'layout.ts', '.every(isCovered)', '.some(isCovered)'),
  mistake('range-reaches-beyond-its-run', 'sorted-file.ts', 'clipped(this.index.deleted, run)', 'this.index.deleted'),
  mistake('cut-forgets-newer-runs', 'layout.ts', 'runs: [...parts, output]', 'runs: [output]'),
  mistake('cut-puts-older-runs-on-top', 'layout.ts', 'runs: [...parts, output]', 'runs: [output, ...parts]'),
  mistake('cut-between-runs-forgets-others', 'layout.ts', 'runs: stripe.runs.flatMap(', 'runs: large.flatMap('),
  mistake('flush-is-cut-without-its-ranges', 'jobs.ts', 'this.#from = end;', 'this.#from = RECORDS_FIRST;'),
  mistake('join-forgets-a-neighbour', 'layout.ts', '[...last.runs, ...stripe.runs]', 'stripe.runs'),
  mistake(
    'manifest-forgets-new-runs',
    'manifest.ts',
    '#stripes.encode(stripes)',
    '#stripes.encode(stripes.map((s) => ({ ...s, runs: s.runs.slice(-2) })))',
  ),
  mistake('manifest-forgets-the-next-job', 'manifest.ts', 'out.text(String(nextJob));', "out.text('1');"),
  mistake(
    'files-go-before-the-manifest',
    'store-state.ts',
    'const parts = await this.manifest.write(',
    'await this.#remove(unused.map(({ name }) => name)); const parts = await this.manifest.write(',
  ),
  mistake('manifest-loses-an-edit', EDITS, ...LOST_EDIT),
  { name: 'node-loses-an-edit', edits: mistake('', EDITS, ...LOST_EDIT).edits },
  // Only the records of one commit are lost, so the store itself stays sound, and the seeds have to notice.
  {
    name: 'manifest-loses-the-records-of-an-edit',
    edits: [
      {
        file: `src/storage/lsm/${EDITS}`,
        find: 'isWhole ? null : editBetween(last, manifest,',
        replace:
          'isWhole ? null : editBetween(last, { ...manifest, records: manifest.nextJob % 2 ? last.records : manifest.records },',
      },
    ],
  },
  mistake('new-list-loses-the-edits-beside-it', EDITS, 'log, since);', 'log, []);'),
  mistake('edit-keeps-removed-records', 'manifest-edits.ts', 'removed.push(key);', 'removed.length = 0;'),
  mistake('start-removes-the-parts', 'store-state.ts', 'new Set(this.manifest.partNames)', 'new Set<string>()'),
  mistake(
    'flush-skips-a-stripe',
    'flushed-file.ts',
    'this.#keyFrom(stripe.hi)',
    'this.#keyFrom(stripeAt(state.stripes, stripe.hi)?.hi ?? stripe.hi)',
  ),
  inTests('last part', mistake('any-part-passes', 'manifest.ts', 'checksum !== log.checksum', 'false'), LARGE_TESTS),
  inTests(
    'scattered keys',
    mistake('manifest-eats-the-reserve', 'reserve.ts', ': Infinity) + state.manifest.roomBytes', ': Infinity)'),
    LARGE_TESTS,
  ),
  inTests(
    'while writes go on',
    mistake('large-values-hide-unseen', 'flushed-file.ts', 'if (bytes > 0)', 'if (bytes < 0)'),
  ),
  inTests(
    'not worth a merge before',
    mistake('agenda-overlooks-a-full-disk', 'merge-agenda.ts', '(isShort && !last.isShort)', 'false'),
  ),
  inTests(
    'alone still uses',
    mistake('agenda-overlooks-a-pinned-file', 'merge-agenda.ts', 'if (bytes >= 0 ||', 'if (true ||'),
  ),
  inTests(
    'is mended',
    mistake('scrub-passes-the-manifest', 'lsm-store.ts', 'await manifest.checkParts();', 'await null;'),
    LARGE_TESTS,
  ),
  mistake('damaged-block-counts-as-empty', 'sorted-file.ts', 'this.#fail(block, rangeOfKey(text));', 'undefined;'),
  mistake('cache-keeps-what-it-overwrites', 'block-cache.ts', 'position + needed - size', 'position - size'),
  mistake('skip-counts-deletions', 'file-index.ts', ' - this.#between(first, end, Column.tombstones);', ';'),
  mistake('skip-passes-newer-entries', 'merged-runs.ts', 'current.skip(end, most)', 'current.skip(this.#hi, most)'),
  inTests(
    'ranks agree',
    mistake('skip-passes-the-overlay', 'merged-runs.ts', 'let end = bound;', 'let end = this.#hi;'),
    'src/storage/lsm/store-reader.test.ts',
  ),
  inTests(
    'lack of descriptors',
    mistake('store-fails-without-descriptors', 'retry.ts', 'attempts === ATTEMPTS_MAX', 'attempts === 1'),
    'src/storage/lsm/lsm-store.property.test.ts',
  ),
  inTests(
    'without a free byte',
    mistake('reserve-is-not-held', 'reserve.ts', 'Math.max(bytes, PIECES_MIN * this.#pieceBytesMin) : 0', '0 : 0'),
  ),
  inTests('without a free byte', mistake('deletions-take-all-room', 'lsm-store.ts', 'if (left < 0)', 'if (false)')),
  inTests(
    'without a free byte',
    mistake('any-merge-keeps-the-reserve', 'merge-policy.ts', 'lost + loss > facts.spareBytes', 'false'),
  ),
  inTests(
    'more room than',
    mistake('failed-merge-goes-first', 'merger.ts', 'this.#countFailure(inputs, usableBytes);', 'await null;'),
  ),
  inTests('a writer waits', mistake('writers-stop-at-once', 'merger.ts', 'waited >= 2 ** (over - 1)', 'true')),
  inTests('tiny flushes', mistake('newest-run-is-rewritten-for-ever', 'merge-policy.ts', 'at > 1 &&', 'false &&')),
  mistake('copied-block-overlaps-another-run', 'merged-runs.ts', 'takeBlock(end, wish)', 'takeBlock(this.#hi, wish)'),
  inTests(
    'copies the blocks',
    mistake('copied-block-misses-the-filter', 'file-builder.ts', 'if (count > 0)', 'if (count < 0)'),
  ),
  inTests('are not quiet', mistake('busy-stripes-seem-quiet', 'merger.ts', ' - this.writeLag_ms', '')),
  inTests('not joined', mistake('join-piles-up-runs', 'layout.ts', 'before + after > runsMax', 'false')),
  inTests(
    'large values, a few',
    mistake('large-values-merge-as-often', 'merge-policy.ts', '? LARGE_RUNS_FACTOR : 1', '? 1 : 1'),
  ),
  inTests('is told', mistake('merge-is-silent-about-damage', 'merger.ts', 'this.#onDamage = listener;', '')),
  inTests(
    'of no replica',
    mistake('healing-forgets-lost-replicas', SCRUBBER, 'meta?.retired ? null', 'meta?.damaged ? []'),
    SCRUBBER_TESTS,
  ),
];

/** Mistakes in splits and merges. */
import type { Mutation } from './mutation.ts';

export const RESHAPE_MUTATIONS: readonly Mutation[] = [
  {
    name: 'frozen-leader-serves',
    focus: 'reshapes',
    edits: [{ file: 'src/tablet/tablet.ts', find: '&& !this.#isFrozen ', replace: '' }],
  },
  {
    name: 'next-leader-ignores-the-freeze',
    focus: 'reshapes',
    edits: [
      {
        file: 'src/cluster/reshape/source-leaders.ts',
        find: 'if (mark?.readUInt32BE(0) === id) attempt = mark.readUInt32BE(4);',
        replace: '',
      },
    ],
  },
  {
    name: 'aborted-split-stays-frozen',
    focus: 'reshapes',
    edits: [
      {
        file: 'src/cluster/reshape/source-leaders.ts',
        find: 'attempt !== 0 && !isAborted(metadata, record, attempt)',
        replace: 'attempt !== 0',
      },
    ],
  },
  {
    name: 'successor-begins-in-term-one',
    focus: 'reshapes',
    edits: [
      {
        file: 'src/cluster/reshape/records.ts',
        find: 'Math.max(...ending.ends.map(({ term }) => term)) + TERMS_SKIPPED',
        replace: '1',
      },
    ],
  },
  {
    name: 'successor-is-founded-empty',
    focus: 'reshapes',
    edits: [
      {
        file: 'src/cluster/replicas/retired-replicas.ts',
        find: 'heirs.length > 0 && (await host.succession.inherit(sources, heirs))',
        replace:
          'heirs.length > 0 && (await host.create(heirs), await host.succession.retire(sources.map(({ id }) => id), []), true)',
      },
    ],
  },
  {
    name: 'source-is-not-flushed',
    focus: 'reshapes',
    edits: [
      {
        file: 'src/tablet/replicas/succession.ts',
        find: 'flusher.flushNow(sources.flatMap(({ id }) => tablets.get(id) ?? []));\n    await turns.whenDurable(logged);\n    if (!isWhole() || sources.some(({ id, index }) => flusher.flushedIndexOf(id) < index)) return false;',
        replace: 'turns.whenDurable(logged);',
      },
    ],
  },
  {
    name: 'retired-replica-wipes-its-successors',
    focus: 'reshapes',
    edits: [
      {
        file: 'src/cluster/replicas/retired-replicas.ts',
        find: '[...here, ...this.kept, end]',
        replace: '[...here.slice(1), ...this.kept, end]',
      },
    ],
  },
  {
    name: 'retired-replica-leaves-its-keys',
    lasting: 'keeps no key',
    edits: [
      {
        file: 'src/tablet/replicas/succession.ts',
        find: 'sweeper.remove(ids, unowned)',
        replace: 'sweeper.remove(ids, () => [])',
      },
    ],
  },
  {
    name: 'unborn-successor-counts-as-lost',
    testFile: 'src/tablet/replicas/damage.test.ts',
    lasting: 'agree in all ordinary cases',
    edits: [{ file: 'src/tablet/replicas/damage.ts', find: 'term > baseTerm', replace: 'term > 1' }],
  },
  {
    name: 'backup-keeps-its-first-tablets',
    focus: 'reshapes',
    edits: [
      { file: 'src/backup/capture.ts', find: '    if (!isOfThese) {', replace: '    if (this.#spans.length === 0) {' },
    ],
  },
  {
    name: 'backup-skips-the-end-of-a-source',
    focus: 'reshapes',
    edits: [
      {
        file: 'src/cluster/backup/tablet-reads.ts',
        find: 'Math.max(end.index, after.index)',
        replace: 'after.index',
      },
      { file: 'src/backup/capture.ts', find: '?.log.index ?? 0) >= index', replace: '?.log.index ?? 0) >= 1' },
    ],
  },
  {
    name: 'split-step-is-not-regrouped',
    testFile: 'src/doors/redis/order/order.test.ts',
    lasting: 'has been split',
    edits: [
      {
        file: 'src/doors/redis/execution/operation.ts',
        find: 'if (!this.hasManySlots || isDatabaseSlot(this.keySlot)) return false;',
        replace: 'if (this.slot >= 0) return false;',
      },
    ],
  },
  {
    name: 'split-command-is-not-regrouped',
    focus: 'cql',
    edits: [
      {
        file: 'src/doors/cql/routing/sections/regroup.ts',
        find: 'if (section.isUndivided) return true;',
        replace: 'if (section.slotFirst >= 0) return true;',
      },
    ],
  },
];

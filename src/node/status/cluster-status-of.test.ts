import { expect, test } from 'vitest';
import { tabletOf } from '../../cluster/metadata/membership-changes.ts';
import { onNodes, withoutRecall } from '../../cluster/metadata/tablet-record.ts';
import { Model } from '../../cluster/placement/model.test-support.ts';
import { isUnderReplicated } from './cluster-status-of.ts';

test('a copy that was called off does not make up for a dead replica, but the source of a move counts', () => {
  const { state } = new Model('aaaa', 3, 1);
  const moving = onNodes(tabletOf(state, 0), [1, 2, 4]);
  const calledOff = withoutRecall(onNodes(moving, [1, 2, 3]), 4);
  expect(isUnderReplicated(state, calledOff, new Set([1, 2, 4]), 0)).toBe(true);
  expect(isUnderReplicated(state, calledOff, new Set([1, 2, 3, 4]), 1)).toBe(false);
  expect(isUnderReplicated(state, moving, new Set([1, 2, 3, 4]), 1)).toBe(false);
});

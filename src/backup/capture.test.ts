import { expect, test } from 'vitest';
import { NO_DATA } from '../cluster/backup/messages.ts';
import { METADATA_SPAN } from '../cluster/backup/stream.ts';
import { Capture, type CaptureOptions } from './capture.ts';

test('a later slice of a base skips none of the log, which the keys of the earlier slices need', async () => {
  const log = { tablet: METADATA_SPAN.id, term: 1, index: 5 };
  const result = { start: { ...log, index: 9 }, next: null };
  const capture = new Capture({
    cluster: { ask: () => Promise.resolve({ result, data: NO_DATA }) },
    tablets: [],
    positions: [{ log, next: 'm' }],
    write: () => Promise.resolve(),
  } as unknown as CaptureOptions);
  await capture.copy();
  expect(capture.positions).toEqual([{ log, next: null }]);
});

import { expect, test } from 'vitest';
import { TestClock } from '../../base/test-clock.test-support.ts';
import { Rpc } from '../../cluster/transport/rpc.ts';
import { serveInstalledFiles } from '../extensions/installed-files.ts';
import type { GroupRecord } from '../group/group-record.ts';
import { fileObstacles } from './file-obstacles.ts';

test('a node that does not answer is unchecked', async () => {
  const clock = new TestClock();
  const rpc = new Rpc({
    clock,
    calls: { serve: () => undefined, call: (_node, _service, _request, onReply) => onReply(null, true) },
    self: () => 1,
    versionOf: () => 7,
  });
  serveInstalledFiles(rpc, async () => undefined);
  const record = { primary: 1, version: 15, settings: {} } as GroupRecord;
  const servers = [1, 2].map((node) => ({ node, name: `db-${node}` }));
  const obstacles = await fileObstacles(
    { rpc, clock, record, ask: async () => [] },
    { servers, mayBePrimary: () => true },
  );
  expect([...obstacles]).toMatchObject([
    [2, { isUnchecked: true, problem: expect.stringMatching(/^db-2 did not tell/) }],
  ]);
});

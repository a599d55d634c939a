/** `folkmoot compact [NODE]`: gives the space of deleted data back to the disks. */

import { setTimeout as sleep } from 'node:timers/promises';
import type { AdminClient } from '../admin/admin-client.ts';
import { bytesText } from '../base/count.ts';
import { FolkmootError } from '../base/errors.ts';
import { meantBy } from '../cluster/machines.ts';
import { adminClient, adminClientOf, findNode } from './admin-host.ts';
import { type Command, ExitCode } from './command.ts';

const POLL_MS = 200;

export const compactCommand: Command = {
  name: 'compact',
  summary: 'shrink the data files, to return free space to the disk',
  details: `Rewrites the data files of NODE, or of all nodes one after the other, without deleted and overwritten data, while the nodes keep serving clients. Nodes give most of that space back by themselves. The command waits until all is done. If you interrupt it, the node that is being compacted still finishes.

  folkmoot compact
  folkmoot compact node-2`,
  argument: { name: 'node', description: 'id, name or host of the node', isOptional: true },
  async run({ options, argument, print }) {
    const client = adminClient(options);
    const status = await client.formedStatus();
    const nodes = argument === '' ? status.nodes : meantBy(status.nodes, findNode(status, argument).id);
    for (const node of nodes) {
      const target = node.id === status.self ? client : adminClientOf(options, node);
      print(`${node.name}: ${node.alive ? await compact(target, node.name) : 'skipped, as it is down'}`);
    }
    return nodes.every(({ alive }) => alive) ? ExitCode.ok : ExitCode.failed;
  },
};

async function compact(client: AdminClient, name: string): Promise<string> {
  const before = await client.compactStore();
  let now = before;
  while (now.compaction === 'running') {
    await sleep(POLL_MS);
    now = await client.store();
  }
  if (now.failure !== undefined)
    throw new FolkmootError(now.failure.code, `${name}: ${now.failure.text}`, now.failure.cure);
  if (now.compaction === 'none')
    throw new FolkmootError('UNAVAILABLE', `${name} was restarted meanwhile`, 'Run this again.');
  return `${bytesText(before.size_bytes)} -> ${bytesText(now.size_bytes)}`;
}

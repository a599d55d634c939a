/** The node that runs a backup or a follower, and the ways to its cluster. */
import { formatAddress } from '../../base/network.ts';
import type { OptionValues } from '../../base/options.ts';
import type { CommandRequest } from '../../cluster/backup/backup-service.ts';
import { type Asker, type AskOptions, decodeAnswer, encodeMessage } from '../../cluster/backup/messages.ts';
import type { StandbyRecord } from '../../cluster/catalog/standby-record.ts';
import { ownNodeOf } from '../own-node.ts';

export interface ParentNode {
  readonly leadsMetadata: boolean;
  readonly adminPort: number;
  status(): { readonly clusterId: string };
  readonly admin: { backupRequest(name: string, message: Buffer): Promise<Buffer> };
}

/** The child logs in by the token of this node's admin port. */
export function childOptionsOf({ adminPort }: ParentNode, options: OptionValues): OptionValues {
  const { host, ca } = ownNodeOf(options);
  return { ...options, host: formatAddress(host, adminPort), ca };
}

/** The node's own way to its cluster, which needs no log-in. */
export function askerOf(node: ParentNode): Asker {
  let clusterId = '';
  return {
    async ask<Result>(name: string, args: unknown, { leaderOf }: AskOptions = {}) {
      clusterId ||= node.status().clusterId;
      const reply = await node.admin.backupRequest(
        name,
        encodeMessage({ leaderOf, args, clusterId } satisfies CommandRequest),
      );
      return decodeAnswer<Result>(reply);
    },
  };
}

/** From the node's memory. Undefined also while it does not know its cluster. */
export async function standbyRecordAt(node: Asker): Promise<StandbyRecord | undefined> {
  return (await node.ask<StandbyRecord | null>('standby-record', null).catch(() => undefined))?.result ?? undefined;
}

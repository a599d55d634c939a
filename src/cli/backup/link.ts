/** What backup and restore both need: the cluster, and a way to be stopped. */

import { ClusterLink } from '../../backup/cluster-link.ts';
import { FolkmootError } from '../../base/errors.ts';
import type { OptionValues } from '../../base/options.ts';
import { isRetriable } from '../../cluster/backup/messages.ts';
import { adminClient, adminClientOf } from '../admin-host.ts';
import { ExitCode } from '../command.ts';
import { listenForStop } from '../stop-signals.ts';

/** `--host` may name several nodes: the first that answers is taken. */
export async function openLink(options: OptionValues, signal?: AbortSignal): Promise<ClusterLink> {
  const hosts = options.host.split(',');
  for (let at = 0; ; at += 1) {
    try {
      const first = adminClient(options, hosts[at]);
      return await ClusterLink.open({ first, clientOf: (node) => adminClientOf(options, node), signal });
    } catch (error) {
      if (at === hosts.length - 1 || !isRetriable(error)) throw error;
    }
  }
}

export function stopSignal(): AbortSignal {
  const controller = new AbortController();
  const { first, second } = listenForStop(['SIGINT', 'SIGTERM', 'SIGHUP']);
  void first.then(() =>
    controller.abort(new FolkmootError('OUTCOME_UNKNOWN', 'interrupted before the end', 'Run it again to resume.')),
  );
  // The node that has started this command is gone.
  process.once('disconnect', () => process.exit(ExitCode.failed));
  process.channel?.unref();
  void second.then(() => process.exit(ExitCode.failed));
  return controller.signal;
}

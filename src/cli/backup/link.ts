/** What backup and restore both need: the cluster, and a way to be stopped. */
import { ClusterLink } from '../../backup/cluster-link.ts';
import { FolkmootError } from '../../base/errors.ts';
import type { OptionValues } from '../../base/options.ts';
import { adminClient, adminClientOf } from '../admin-host.ts';
import { ExitCode } from '../command.ts';
import { listenForStop } from '../stop-signals.ts';

export function openLink(options: OptionValues, signal?: AbortSignal): Promise<ClusterLink> {
  return ClusterLink.open({ first: adminClient(options), clientOf: (node) => adminClientOf(options, node), signal });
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

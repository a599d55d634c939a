/** What `folkmoot start` does besides running its node, when that is one of a machine's processes. */
import { setTimeout as sleep } from 'node:timers/promises';
import { describeError, FolkmootError } from '../../base/errors.ts';
import type { Logger } from '../../base/log.ts';
import type { MachineProcess } from '../../node/machine/supervisor-link.ts';
import type { NodeLife } from '../../node/node-life.ts';

const ASK_AGAIN_MS = 2_000;

/** Returns at once. */
export function serveSupervisor(node: NodeLife, { link, place }: MachineProcess, logger: Logger): void {
  link.answerer = {
    probe: () => {
      const { ok, reasons } = node.healthy();
      // The machine serves on without a process that leaves.
      return { notReady: isLeaving(node) ? [] : node.whyNodeIsNotReady(), unhealthy: ok ? [] : reasons };
    },
    metrics: () => node.admin.metricsText(),
    members: () => (isLeaving(node) ? [] : node.status().nodes.map(({ id }) => id)),
  };
  if (place.number > place.wanted) void leave(node, logger);
}

/** A further process has no option for each of its ports, which the usual cure would name. */
export function asErrorOfProcess(cause: unknown): never {
  const { code, text } = describeError(cause);
  if (code !== 'PORT_TAKEN') throw cause;
  const cure =
    'Further processes take the 95 ports that follow --peer-port: stop that process, or choose another peer port.';
  throw new FolkmootError(code, text, cure, { cause });
}

/** The cluster may refuse for a time, as when a tablet has no majority or no other process has room. */
async function leave(node: NodeLife, logger: Logger): Promise<void> {
  let lastRefusal = '';
  for (; !isLeaving(node); await sleep(ASK_AGAIN_MS)) {
    if (!node.ready()) continue;
    try {
      await node.admin.removeNode(node.status().self);
      logger.info({}, 'this process is no longer wanted, and gives its replicas away');
      return;
    } catch (error) {
      const { text, cure } = describeError(error);
      if (text !== lastRefusal)
        logger.warn({ cure }, `this process is no longer wanted, but cannot leave yet: ${text}`);
      lastRefusal = text;
    }
  }
}

function isLeaving(node: NodeLife): boolean {
  const { self, nodes } = node.status();
  return nodes.some(({ id, leaving }) => id === self && leaving);
}

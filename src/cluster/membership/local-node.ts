/** What this node is and has, as its life goes on. The parts of the cluster layer share it. */
import { NO_PORTS } from '../../base/ports.ts';
import type { TabletHost } from '../../tablet/tablet-host.ts';
import type { NodeId } from '../view.ts';
import type { ClusterOptions, OpenedStorage, Self } from './cluster-options.ts';
import { IdentityKeeper } from './identity-keeper.ts';

export class LocalNode {
  readonly options: ClusterOptions;
  readonly identity: IdentityKeeper;
  self: Self = { token: '', redisId: '', name: '', host: '', zone: '', ports: NO_PORTS };
  /** Behind a port mapping it is not the peer port of `self`. */
  listenPort = 0;
  /** From when the peer port is bound. */
  storage: OpenedStorage | null = null;
  /** From when it belongs to a cluster. */
  host: TabletHost | null = null;
  isStopped = false;

  constructor(options: ClusterOptions) {
    this.options = options;
    this.identity = new IdentityKeeper(options);
  }

  /** 0 until it belongs to a cluster. */
  get id(): NodeId {
    return this.identity.current.node;
  }
}

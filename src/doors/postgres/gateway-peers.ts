/** What the gateways of a cluster ask each other. One of an earlier version answers what it does not know with nothing. */
import { type NodeId, type NodeView, type Router, Service } from '../../cluster/view.ts';

/** The first byte of a request; a text follows, except after `cancel`. */
export const Ask = {
  cancel: 1,
  leave: 2,
  renew: 3,
  roles: 4,
  count: 5,
  spare: 6,
  signal: 7,
  countInDatabase: 8,
  functionsChanged: 9,
  sessions: 10,
  terminate: 11,
  revoked: 12,
} as const;
export type Ask = (typeof Ask)[keyof typeof Ask];

export interface PeerReply {
  readonly node: NodeView;
  /** Null when there was no answer. */
  readonly text: string | null;
}

/** Asks the other nodes that are alive. */
export function askOthers(
  router: Router,
  ask: Ask,
  text: string,
  done?: (replies: PeerReply[]) => void,
  isMeant = (_node: NodeId): boolean => true,
): void {
  const { nodes, self } = router.view();
  const others = nodes.filter(({ id, alive }) => alive && id !== self && isMeant(id));
  const request = Buffer.concat([Buffer.from([ask]), Buffer.from(text)]);
  const replies: PeerReply[] = [];
  if (others.length === 0) done?.(replies);
  for (const node of others) {
    router.call(node.id, Service.postgresGateway, request, (reply) => {
      if (replies.push({ node, text: reply?.toString() ?? null }) === others.length) done?.(replies);
    });
  }
}

/** What log-ins need of the gateway. */

import type { Socket } from 'node:net';
import type { Lobby } from '../../../base/lobby.ts';
import type { AccessControl } from '../../../cluster/access/access-control.ts';
import type { DatabaseGateway } from '../groups/database-gateway.ts';
import type { PoolKind } from '../pool/kinds.ts';
import type { Pool } from '../pool/pool.ts';
import type { ClientSession } from './client-session.ts';
import type { SessionContext } from './session-context.ts';
import type { SessionSettings } from './settings.ts';

/** Makes a socket on which a client begins TLS a secured one, and hands that on when the handshake is over. */
export type SocketUpgrade = (socket: Socket, onSecure: (socket: Socket) => void) => void;

export interface LoginContext extends Pick<SessionContext, 'clock' | 'limits' | 'statistics'> {
  readonly access: AccessControl;
  /** See cluster-sessions.ts. */
  readonly clusterSessions: {
    nextProcessId(): number;
    count(field: 'user' | 'database', name: string, done: (count: number) => void): void;
    cancel(processId: number, key: Buffer): void;
  };
  readonly lobby: Lobby<{ destroy(): void }>;
  /** It knows the users as they are now. */
  readonly knowsUsers: boolean;
  readonly isRestoring: boolean;
  readonly isStandby: boolean;
  /** Null without certificates. */
  readonly secure: SocketUpgrade | null;
  readonly tlsRequired: boolean;
  /** By the name in a start-up packet. It is valid until the next tick, or as long as it has a pool. */
  databaseOf(name: string): DatabaseGateway;
  poolOf(kind: PoolKind, database: DatabaseGateway, user: string, atStart: SessionSettings): Pool;
  /** No more clients are taken; a few more superusers are. */
  isFull(isSuperuser: boolean): boolean;
  begun(session: ClientSession, database: DatabaseGateway): void;
  loginEnded(login: { destroy(): void }): void;
}

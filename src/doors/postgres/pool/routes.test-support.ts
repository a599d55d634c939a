import type { PostgresServers, ServerView } from '../servers.ts';
import { Routes } from './routes.ts';

/** The primary is on node 1. */
export function routesTo(others: readonly Partial<ServerView>[], self = 1): Routes {
  const servers = [{ role: 'primary' } as const, ...others].map(
    (server, at): ServerView => ({ node: at + 1, name: '', role: 'reader', isAlive: true, replayedLsn: 0n, ...server }),
  );
  const view = { availability: 'serving', reason: '', epoch: 1, primary: 1, upcoming: 0, servers } as const;
  return new Routes({ view: () => view } as unknown as PostgresServers, () => self);
}

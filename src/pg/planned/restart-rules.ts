/**
 * The next step that puts a group's pending settings in force, as a pure function of what its servers say now. Nothing is stored,
 * so whoever stops asking leaves a whole group behind, and whoever asks again goes on from there.
 *
 * Rules
 *  1. A server is restarted only while all others are up, so one that does not come back stops the rest.
 *  2. Standbys come before the primary, since they need at least its limits (server/required-settings.ts).
 *  3. A primary that has a standby is never restarted: it hands over, and starts again as a standby.
 *  4. A standby keeps a limit that was lowered until it has replayed the new primary's value, and is restarted after that.
 */
import { listed } from '../../base/listed.ts';
import type { NodeId } from '../../cluster/view.ts';
import type { PendingSettings } from '../server/local-server.ts';

/** A standby whose last restartpoint is older than a lowered limit needs a second restart. */
const TRIES_MAX = 2;

export interface RestartServer {
  readonly node: NodeId;
  readonly name: string;
  readonly isVoter: boolean;
  readonly isAlive: boolean;
  /** Null unless it serves, or follows and has caught up. */
  readonly pending: PendingSettings | null;
  /** What it is doing, in words. */
  readonly note: string;
}

export interface RestartView {
  readonly primary: NodeId;
  /** The group follows another cluster's primary. */
  readonly isFed: boolean;
  readonly servers: readonly RestartServer[];
  /** The keys of the steps that the same command has taken. */
  readonly taken: readonly string[];
}

export type RestartStep =
  | {
      readonly do: 'restart' | 'switchover';
      readonly server: RestartServer;
      readonly settings: readonly string[];
      readonly key: string;
    }
  | { readonly do: 'wait'; readonly why: string }
  | { readonly do: 'refuse'; readonly problem: string; readonly cure: string }
  /** `held`: limits that stay high until the other cluster's primary has lowered them. */
  | { readonly do: 'finish'; readonly held: readonly string[] };

export function nextRestartStep({ primary, isFed, servers, taken }: RestartView): RestartStep {
  // A server on a dead node reads the settings when the node starts.
  const living = servers.filter(({ isAlive }) => isAlive);
  const absent = living.find(({ pending }) => pending === null);
  const dead = servers.filter(({ isAlive, isVoter }) => isVoter && !isAlive).map(({ name }) => name);
  const place = ({ node, isVoter }: RestartServer): number => (node === primary ? 2 : isVoter ? 1 : 0);
  const [server] = living.filter((each) => dueOn(each).length > 0).sort((a, b) => place(a) - place(b));
  if (server !== undefined && dead.length > 0) {
    return {
      do: 'refuse',
      problem: `PostgreSQL does not run on ${listed(dead)}, so commits cannot do without another server`,
      cure: 'Start or remove the node first.',
    };
  }
  if (absent !== undefined) return { do: 'wait', why: `PostgreSQL on ${absent.name} is not up yet (${absent.note})` };
  if (server === undefined) {
    const held = [...new Set(living.flatMap(({ pending }) => pending?.held ?? []))];
    if (held.length === 0 || isFed) return { do: 'finish', held };
    return { do: 'wait', why: `a standby has not replayed the lower ${listed(held)} yet` };
  }
  const settings = dueOn(server);
  const handsOver = server.node === primary && servers.some(({ node, isVoter }) => isVoter && node !== primary);
  const key = `${handsOver ? 'switchover' : server.node} ${settings}`;
  if (taken.filter((each) => each === key).length >= TRIES_MAX) {
    return {
      do: 'refuse',
      problem: `PostgreSQL on ${server.name} still runs without the new ${listed(settings)}`,
      cure: "That node's log says why. Correct the setting or the machine, and run the command again.",
    };
  }
  return { do: handsOver ? 'switchover' : 'restart', server, settings, key };
}

/** What a restart of that server would change now. */
export function dueOn({ pending }: RestartServer): string[] {
  return pending?.names.filter((name) => !pending.held.includes(name)) ?? [];
}

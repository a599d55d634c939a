import type { Command } from './commands.ts';
import type { BoundSetting } from './commit-level.ts';

/** Why a session keeps its connection until it ends. */
export type PinReason =
  | 'temporary'
  | 'advisory'
  | 'hold'
  | 'prepare'
  | 'role'
  | 'load'
  | 'setting'
  | 'listen'
  | 'sequence'
  | 'unseen'
  | 'function';

/** The nodes themselves log into the database `postgres` of every server: without it there is no failover. */
export const OWN_DATABASE = 'database postgres';

/** As refused: the nodes log in as `postgres`. */
export const OWN_ROLE = 'role postgres';

/** As refused: the password would be stored with the statistics of the EXPLAIN. */
export const EXPLAINED_PASSWORD = 'password beside explain';

/** What pg_cancel_backend and pg_terminate_backend ask for. */
export type Signal = 'cancel' | 'terminate';

export interface Effects {
  /** It may end a transaction that was open. */
  readonly mayCommit: boolean;
  /** Any setting of the session may be another afterwards. */
  readonly settings: boolean;
  /** These may, in lower case. */
  readonly namedSettings: readonly string[];
  /** It runs SQL that cannot be seen, which may set anything. */
  readonly hidesSettings: boolean;
  readonly pin: PinReason | null;
  /** Settings of its own making (`app.user`), which PostgreSQL has in no table. */
  readonly custom: readonly string[];
  /** The setting that it would change and must not, or one of the names above; '' for none. */
  readonly refused: string;
  /** It takes the log-in or the superuser's rights from the role that runs it. */
  readonly demotesSelf: boolean;
  /** It may change `current_user`, if only for its transaction. */
  readonly switchesRole: boolean;
  /** It makes a relation unlogged. */
  readonly unlogged: boolean;
  /** It calls `nextval`. */
  readonly drawsNumber: boolean;
  /** Its calls of `set_config` whose parameters may lower `synchronous_commit`. */
  readonly boundSettings: readonly BoundSetting[];
  /** What it does instead if all these parameters, the `is_local` of its calls of `set_config`, are true. */
  readonly whenLocal: { readonly flags: readonly number[]; readonly effects: Effects } | null;
  /** It may lower `synchronous_commit` itself, or hide warnings. */
  readonly mayLowerCommits: boolean;
  /** A block that composes statements, and so may change roles. */
  readonly runsDynamicSql: boolean;
  /** Its rows are changes from a logical slot, which no standby need have yet. */
  readonly readsSlot: boolean;
  /** It may take a right away. */
  readonly revokes: boolean;
  readonly signal: Signal | null;
  /** The call that signals is not all of its statement. */
  readonly usesSignalResult: boolean;
  /** It turns `folkmoot.causal_reads` on, which then lasts as long as the session. */
  readonly wantsCausalReads: boolean;
  /** It tells the client `pg_backend_pid()`. */
  readonly showsBackendId: boolean;
  /** It may set up a replication origin. */
  readonly setsOrigin: boolean;
  /** It leaves what nothing takes out of a backend: a library, or the seed of `random()`. */
  readonly spoils: boolean;
  /** New sessions of a role or in a database begin with other settings. */
  readonly renews: boolean;
  /** Roles may be others afterwards. */
  readonly roles: boolean;
  /** It makes, changes or drops a role for all databases, or a membership, or defines a function that does. */
  readonly definesRoles: boolean;
  /** It may define functions. */
  readonly functions: boolean;
  /** It may go on to call one of those. */
  readonly callsDefined: boolean;
  /** It makes or alters a subscription. */
  readonly subscribes: boolean;
  /** Nobody may be connected to this database for it; null for none. */
  readonly leaves: string | null;
  /** Databases that it alters, drops, copies or gives rights in, and the names that it gives. */
  readonly databases: readonly string[];
  readonly newDatabases: readonly string[];
  /** The folder of a tablespace that is made; null for none. */
  readonly tablespace: string | null;
  /** For the audit log: how its statements on schemas, roles and rights begin, without their texts in quotes. */
  readonly definitions: readonly string[];
  /** In the order of its statements. Unlike all else here, they count only once PostgreSQL has completed them. */
  readonly commands: readonly Command[];
}

const EFFECTS_BYTES = 600;
const ITEM_BYTES = 100;

/** About what they keep in memory, without the statement's text, of which their names may be parts. */
export function bytesOfEffects(effects: Effects | null): number {
  if (effects === null || effects === COMMITS) return 0;
  const items = Object.values(effects).reduce<number>((sum, each) => sum + (Array.isArray(each) ? each.length : 0), 0);
  return EFFECTS_BYTES + items * ITEM_BYTES + bytesOfEffects(effects.whenLocal?.effects ?? null);
}

/** While a statement is looked at. */
export type MutableEffects = {
  -readonly [Name in keyof Effects]: Effects[Name] extends readonly (infer Item)[] ? Item[] : Effects[Name];
};

export function noEffects(): MutableEffects {
  return {
    mayCommit: false,
    settings: false,
    namedSettings: [],
    hidesSettings: false,
    pin: null,
    custom: [],
    refused: '',
    demotesSelf: false,
    switchesRole: false,
    unlogged: false,
    drawsNumber: false,
    boundSettings: [],
    whenLocal: null,
    mayLowerCommits: false,
    runsDynamicSql: false,
    readsSlot: false,
    revokes: false,
    signal: null,
    usesSignalResult: false,
    wantsCausalReads: false,
    showsBackendId: false,
    setsOrigin: false,
    spoils: false,
    renews: false,
    roles: false,
    definesRoles: false,
    functions: false,
    callsDefined: false,
    subscribes: false,
    leaves: null,
    databases: [],
    newDatabases: [],
    tablespace: null,
    definitions: [],
    commands: [],
  };
}

export const COMMITS: Effects = { ...noEffects(), mayCommit: true };

/** The effects of a text that is too long to be read whole, given those of its beginning. */
export function withUnseen(seen: Effects | null): Effects {
  const effects = seen ?? COMMITS;
  const pin = effects.pin === 'load' || effects.pin === 'setting' ? effects.pin : 'unseen';
  return {
    ...effects,
    mayCommit: true,
    mayLowerCommits: true,
    settings: true,
    hidesSettings: true,
    pin,
    whenLocal: null,
  };
}

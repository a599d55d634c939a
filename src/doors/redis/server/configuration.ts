/**
 * CONFIG GET and SET. Settings that mean something here take effect; those of Redis that are harmless (encoding limits,
 * hz, save ...) are remembered and given back, because tools set them and expect that. A restriction that would not hold is
 * refused, and unknown names are errors.
 * This is one node's copy of the values. Those that have an effect are stored for the cluster (cluster-settings.ts).
 */

import { readDatabasePolicies, readPolicy } from '../eviction/policy.ts';
import type { CommandLimits } from '../execution/context.ts';
import { expandClasses, normalizeClasses } from '../notifications/event-classes.ts';
import { replyError } from '../protocol/errors.ts';
import { parseMemory } from './memory-value.ts';
import { DEFAULT_OUTPUT_LIMITS, outputLimitsText, parseOutputLimits } from './output-limits.ts';
import { DATABASE_SETTINGS } from './setting-names.ts';

type Kind = 'integer' | 'memory' | 'yesno' | 'text' | 'enum' | 'events' | 'output';

interface Setting {
  readonly kind: Kind;
  readonly initial: string;
  readonly min?: number;
  readonly max?: number;
  readonly values?: readonly string[];
  /** CONFIG SET answers as Redis does for settings that only its start can change. */
  readonly immutable?: boolean;
  /** Why it cannot be set, and what to do instead. */
  readonly refusal?: string;
  /** The same for a value that asks for a restriction which does not hold here. */
  readonly unheld?: (value: string) => string | undefined;
}

const MEBIBYTE = 1_048_576;
const NO_LEADERS = 'any replica may become the leader; to keep leaders off a node, use `folkmoot drain NODE`';
const INT_MAX = 2_147_483_647;

function integer(initial: number, min = 0, max = Number.MAX_SAFE_INTEGER): Setting {
  return { kind: 'integer', initial: String(initial), min, max };
}
function memory(initial: number, min = 0): Setting {
  return { kind: 'memory', initial: String(initial), min, max: Number.MAX_SAFE_INTEGER };
}
function yesno(initial: 'yes' | 'no'): Setting {
  return { kind: 'yesno', initial };
}
function text(initial: string): Setting {
  return { kind: 'text', initial };
}
function choice(initial: string, ...values: readonly string[]): Setting {
  return { kind: 'enum', initial, values };
}
function fixed(initial: string): Setting {
  return { kind: 'text', initial, immutable: true };
}

/** Only its initial value holds. */
function only(setting: Setting, why: string): Setting {
  return { ...setting, unheld: (value) => (value === setting.initial ? undefined : why) };
}

const POLICIES = [
  'noeviction',
  'allkeys-lru',
  'allkeys-lfu',
  'allkeys-random',
  'volatile-lru',
  'volatile-lfu',
  'volatile-random',
  'volatile-ttl',
];

const SETTINGS: Readonly<Record<string, Setting>> = {
  'proto-max-bulk-len': memory(512 * MEBIBYTE, MEBIBYTE),
  maxclients: integer(10_000, 1, 1_000_000),
  timeout: integer(0, 0, INT_MAX),
  'client-query-buffer-limit': memory(1_024 * MEBIBYTE, MEBIBYTE),
  'client-output-buffer-limit': { kind: 'output', initial: outputLimitsText(DEFAULT_OUTPUT_LIMITS) },
  'active-expire-enabled': yesno('yes'),
  'cluster-announce-replicas': yesno('no'),
  'hll-sparse-max-bytes': memory(3_000),
  'packed-max-entries': integer(128, 1, 65_536),
  'packed-max-bytes': memory(4_096, 16),
  'pipeline-order': choice('connection', 'connection', 'tablet'),
  'keyspace-events-scope': choice('node', 'node', 'cluster'),
  'failover-errors': choice('reply', 'reply', 'close'),
  'active-expire-effort': integer(1, 1, 10),
  appendonly: yesno('yes'),
  appendfsync: choice('always', 'everysec', 'always', 'no'),
  save: text(''),
  hz: integer(10, 1, 500),
  'dynamic-hz': yesno('yes'),
  requirepass: {
    kind: 'text',
    initial: '',
    refusal: 'users are of the whole cluster; use ACL SETUSER default resetpass >PASSWORD',
  },
  databases: fixed('1'),
  port: fixed('0'),
  bind: fixed('*'),
  'cluster-enabled': fixed('yes'),
  'cluster-slot-stats-enabled': yesno('no'),
  'cluster-node-timeout': integer(15_000),
  'cluster-require-full-coverage': only(yesno('no'), 'each tablet serves as long as it has a majority; leave it at no'),
  'cluster-allow-reads-when-down': yesno('no'),
  'cluster-replica-no-failover': only(yesno('no'), NO_LEADERS),
  dir: fixed('.'),
  dbfilename: fixed('dump.rdb'),
  appendfilename: fixed('appendonly.aof'),
  appenddirname: fixed('appendonlydir'),
  daemonize: fixed('no'),
  supervised: fixed('no'),
  logfile: fixed(''),
  loglevel: choice('notice', 'debug', 'verbose', 'notice', 'warning', 'nothing'),
  maxmemory: memory(0),
  'maxmemory-policy': choice('noeviction', ...POLICIES),
  // Without a limit and with an empty policy, a database is under `maxmemory`.
  ...Object.fromEntries(
    DATABASE_SETTINGS.map((name) => [name, name.endsWith('-policy') ? choice('', ...POLICIES, '') : memory(0)]),
  ),
  'maxmemory-samples': integer(5, 1, 64),
  'maxmemory-clients': only(text('0'), 'start the node with --max-client-buffer-bytes instead'),
  'maxmemory-eviction-tenacity': integer(10, 0, 100),
  'lfu-log-factor': integer(10),
  'lfu-decay-time': integer(1),
  'hash-max-listpack-entries': integer(512),
  'hash-max-ziplist-entries': integer(512),
  'hash-max-listpack-value': integer(64),
  'hash-max-ziplist-value': integer(64),
  'list-max-listpack-size': integer(-2, Number.MIN_SAFE_INTEGER),
  'list-max-ziplist-size': integer(-2, Number.MIN_SAFE_INTEGER),
  'list-compress-depth': integer(0),
  'set-max-intset-entries': integer(512),
  'set-max-listpack-entries': integer(128),
  'set-max-listpack-value': integer(64),
  'zset-max-listpack-entries': integer(128),
  'zset-max-ziplist-entries': integer(128),
  'zset-max-listpack-value': integer(64),
  'zset-max-ziplist-value': integer(64),
  'stream-node-max-bytes': memory(4_096),
  'stream-node-max-entries': integer(100),
  'notify-keyspace-events': { kind: 'events', initial: '' },
  'lua-time-limit': integer(5_000),
  'busy-reply-threshold': integer(5_000),
  'script-timeout': only(integer(5_000), 'set busy-reply-threshold instead'),
  'slowlog-log-slower-than': integer(10_000, -1),
  'slowlog-max-len': integer(128),
  'latency-monitor-threshold': integer(0),
  'latency-tracking': yesno('yes'),
  'latency-tracking-info-percentiles': text('50 99 99.9'),
  'tcp-keepalive': integer(300, 0, INT_MAX),
  'tcp-backlog': fixed('511'),
  'min-replicas-to-write': integer(0),
  'min-slaves-to-write': integer(0),
  'min-replicas-max-lag': integer(10),
  'repl-backlog-size': memory(MEBIBYTE, 1),
  'repl-timeout': integer(60, 1),
  'repl-diskless-sync': yesno('yes'),
  'repl-diskless-sync-delay': integer(5),
  'replica-read-only': yesno('yes'),
  'replica-serve-stale-data': only(
    yesno('yes'),
    'a replica answers with stale data only after READONLY; do not send that',
  ),
  'replica-priority': { ...integer(100), unheld: (value) => (value === '0' ? NO_LEADERS : undefined) },
  'stop-writes-on-bgsave-error': yesno('yes'),
  rdbcompression: yesno('yes'),
  rdbchecksum: yesno('yes'),
  'rdb-save-incremental-fsync': yesno('yes'),
  'aof-use-rdb-preamble': yesno('yes'),
  'aof-load-truncated': yesno('yes'),
  'aof-rewrite-incremental-fsync': yesno('yes'),
  'auto-aof-rewrite-percentage': integer(100),
  'auto-aof-rewrite-min-size': memory(64 * MEBIBYTE),
  'no-appendfsync-on-rewrite': yesno('no'),
  activerehashing: yesno('yes'),
  activedefrag: yesno('no'),
  'lazyfree-lazy-eviction': yesno('no'),
  'lazyfree-lazy-expire': yesno('no'),
  'lazyfree-lazy-server-del': yesno('no'),
  'lazyfree-lazy-user-del': yesno('no'),
  'lazyfree-lazy-user-flush': yesno('no'),
  'replica-lazy-flush': yesno('no'),
  'tracking-table-max-keys': integer(1_000_000),
  'acllog-max-len': integer(128),
  'acl-pubsub-default': choice('resetchannels', 'resetchannels', 'allchannels'),
  'io-threads': fixed('1'),
  'io-threads-do-reads': fixed('no'),
  'enable-debug-command': fixed('yes'),
  'enable-module-command': fixed('no'),
  'enable-protected-configs': fixed('no'),
  'protected-mode': yesno('no'),
  'ignore-warnings': text(''),
  'set-proc-title': yesno('yes'),
  'crash-log-enabled': yesno('yes'),
  'crash-memcheck-enabled': yesno('no'),
  'jemalloc-bg-thread': yesno('yes'),
  'tls-port': fixed('0'),
  unixsocket: fixed(''),
};

export type SettingValues = readonly (readonly [name: string, value: string])[];

export class Configuration implements CommandLimits {
  readonly #values = new Map<string, string>();
  onChange: () => void = () => undefined;
  bulkBytes_max = 0;
  sparseHyperLogLogBytes_max = 0;
  clients_max = 0;
  idleTimeout_ms = 0;
  outputLimits = DEFAULT_OUTPUT_LIMITS;
  queryBytes_max = 0;
  activeExpire = true;
  announceReplicas = false;
  ordersAcrossTablets = true;
  closesAtFailover = false;
  packedEntries_max = 0;
  packedBytes_max = 0;
  hashListpackEntries_max = 0;
  hashListpackValueBytes_max = 0;
  setIntsetEntries_max = 0;
  setListpackEntries_max = 0;
  setListpackValueBytes_max = 0;
  sortedSetListpackEntries_max = 0;
  sortedSetListpackValueBytes_max = 0;
  listListpackSize = 0;
  /** How long a script may run; 0 in the setting is for ever. */
  scriptTime_ms = 0;
  slowCommand_ms = 0;
  slowLogEntries_max = 0;
  trackedKeys_max = 0;
  aclLogEntries_max = 0;
  latencySpike_ms = 0;
  hasSlotStatistics = false;
  /** One letter for each class of keyspace events that is on. */
  eventClasses = '';
  /** Subscribers on the cluster port also get the keyspace events of the tablets that other nodes lead. */
  hasClusterWideEvents = false;
  eviction = readPolicy((name) => this.value(name));
  /** By the number that clients select; undefined for a database that is under `maxmemory`. */
  databaseEviction = readDatabasePolicies((name) => this.value(name));

  constructor(overrides: Readonly<Record<string, string>> = {}) {
    for (const [name, setting] of Object.entries(SETTINGS)) this.#values.set(name, setting.initial);
    for (const [name, value] of Object.entries(overrides)) {
      const setting = SETTINGS[name];
      if (setting === undefined) throw new RangeError(`unknown setting ${name}`);
      this.#values.set(name, value);
    }
    this.#takeEffect();
  }

  /** Names and values that match any of the patterns, in order of the table. */
  get(matches: (name: string) => boolean): [string, string][] {
    return [...this.#values].filter(([name]) => matches(name));
  }

  /** A value by its exact name. */
  value(name: string): string {
    return this.#values.get(name) ?? '';
  }

  /** The values as they are kept. Throws the error of CONFIG SET. */
  check(pairs: SettingValues): SettingValues {
    const accepted: [string, string][] = [];
    for (const [given, value] of pairs) {
      const name = given.toLowerCase();
      const setting = Object.hasOwn(SETTINGS, name) ? SETTINGS[name] : undefined;
      if (setting === undefined) {
        throw replyError(`ERR Unknown option or number of arguments for CONFIG SET - '${given}'`);
      }
      if (accepted.some(([other]) => other === name)) throw failed(name, 'duplicate parameter');
      if (setting.refusal !== undefined) throw failed(name, setting.refusal);
      if (setting.immutable === true) throw failed(name, "can't set immutable config");
      const normal = setting.kind === 'output' ? this.#normalizeOutput(value) : normalize(setting, value);
      if (!normal.ok) throw failed(name, normal.error);
      const unheld = setting.unheld?.(normal.value);
      if (unheld !== undefined) throw failed(name, unheld);
      if (name === 'tcp-keepalive' && normal.value !== this.value(name))
        throw failed(name, 'it is the same for all doors; start the nodes with --keepalive-ms instead');
      accepted.push([name, normal.value]);
    }
    return accepted;
  }

  #normalizeOutput(value: string): Normalized {
    const limits = parseOutputLimits(value, this.outputLimits);
    return limits === undefined
      ? { ok: false, error: 'it takes normal, replica or pubsub, each with a hard limit, a soft limit and seconds' }
      : { ok: true, value: outputLimitsText(limits) };
  }

  apply(checked: SettingValues): void {
    for (const [name, value] of checked) {
      this.#values.set(name, value);
      const alias = aliasOf(name);
      if (SETTINGS[alias] !== undefined) this.#values.set(alias, value);
    }
    this.#takeEffect();
    this.onChange();
  }

  #takeEffect(): void {
    this.bulkBytes_max = Number(this.value('proto-max-bulk-len'));
    this.sparseHyperLogLogBytes_max = Number(this.value('hll-sparse-max-bytes'));
    this.clients_max = Number(this.value('maxclients'));
    this.idleTimeout_ms = Number(this.value('timeout')) * 1000;
    this.queryBytes_max = Number(this.value('client-query-buffer-limit'));
    this.activeExpire = this.value('active-expire-enabled') === 'yes';
    this.announceReplicas = this.value('cluster-announce-replicas') === 'yes';
    this.ordersAcrossTablets = this.value('pipeline-order') === 'connection';
    this.closesAtFailover = this.value('failover-errors') === 'close';
    this.packedEntries_max = Number(this.value('packed-max-entries'));
    this.packedBytes_max = Number(this.value('packed-max-bytes'));
    this.hashListpackEntries_max = Number(this.value('hash-max-listpack-entries'));
    this.hashListpackValueBytes_max = Number(this.value('hash-max-listpack-value'));
    this.setIntsetEntries_max = Number(this.value('set-max-intset-entries'));
    this.setListpackEntries_max = Number(this.value('set-max-listpack-entries'));
    this.setListpackValueBytes_max = Number(this.value('set-max-listpack-value'));
    this.sortedSetListpackEntries_max = Number(this.value('zset-max-listpack-entries'));
    this.sortedSetListpackValueBytes_max = Number(this.value('zset-max-listpack-value'));
    this.scriptTime_ms = Number(this.value('busy-reply-threshold')) || Number.POSITIVE_INFINITY;
    const slow_us = Number(this.value('slowlog-log-slower-than'));
    this.slowCommand_ms = slow_us < 0 ? Number.POSITIVE_INFINITY : slow_us / 1_000;
    this.slowLogEntries_max = Number(this.value('slowlog-max-len'));
    this.trackedKeys_max = Number(this.value('tracking-table-max-keys')) || Number.POSITIVE_INFINITY;
    this.aclLogEntries_max = Number(this.value('acllog-max-len'));
    this.latencySpike_ms = Number(this.value('latency-monitor-threshold')) || Number.POSITIVE_INFINITY;
    this.hasSlotStatistics = this.value('cluster-slot-stats-enabled') === 'yes';
    this.eventClasses = expandClasses(this.value('notify-keyspace-events'));
    this.hasClusterWideEvents = this.value('keyspace-events-scope') === 'cluster';
    this.eviction = readPolicy((name) => this.value(name));
    this.databaseEviction = readDatabasePolicies((name) => this.value(name));
    this.listListpackSize = Number(this.value('list-max-listpack-size'));
    const { outputLimits } = this;
    this.outputLimits = parseOutputLimits(this.value('client-output-buffer-limit'), outputLimits) ?? outputLimits;
  }
}

/** The other name of a setting that Redis renamed: from ziplist to listpack, and that of scripts. */
function aliasOf(name: string): string {
  if (name === 'lua-time-limit') return 'busy-reply-threshold';
  if (name === 'busy-reply-threshold') return 'lua-time-limit';
  return name.includes('listpack') ? name.replace('listpack', 'ziplist') : name.replace('ziplist', 'listpack');
}

/** The name under which a setting with two names is stored. */
export function canonicalName(name: string): string {
  return name === 'lua-time-limit' || name.includes('ziplist') ? aliasOf(name) : name;
}

export function failed(name: string, why: string): Error {
  return replyError(`ERR CONFIG SET failed (possibly related to argument '${name}') - ${why}`);
}

type Normalized = { ok: true; value: string } | { ok: false; error: string };

function normalize(setting: Setting, value: string): Normalized {
  if (setting.kind === 'yesno') {
    const lower = value.toLowerCase();
    return lower === 'yes' || lower === 'no'
      ? { ok: true, value: lower }
      : { ok: false, error: "argument must be 'yes' or 'no'" };
  }
  if (setting.kind === 'enum') {
    const lower = value.toLowerCase();
    const values = setting.values ?? [];
    return values.includes(lower)
      ? { ok: true, value: lower }
      : { ok: false, error: `argument(s) must be one of the following: ${values.filter(Boolean).join(', ')}` };
  }
  if (setting.kind === 'events') {
    const classes = normalizeClasses(value);
    return classes === undefined
      ? { ok: false, error: "Invalid event class character. Use 'Ag$lshzxeKEtmdn'." }
      : { ok: true, value: classes };
  }
  return setting.kind === 'text' ? { ok: true, value } : normalizeNumber(setting, value);
}

function normalizeNumber(setting: Setting, value: string): Normalized {
  const number = setting.kind === 'memory' ? parseMemory(value) : parseWhole(value);
  if (number === undefined) {
    return {
      ok: false,
      error:
        setting.kind === 'memory' ? 'argument must be a memory value' : "argument couldn't be parsed into an integer",
    };
  }
  const min = setting.min ?? 0;
  const max = setting.max ?? Number.MAX_SAFE_INTEGER;
  if (number < min || number > max) {
    return { ok: false, error: `argument must be between ${min} and ${max} inclusive` };
  }
  return { ok: true, value: String(number) };
}

function parseWhole(text: string): number | undefined {
  return /^-?\d{1,15}$/.test(text) ? Number(text) : undefined;
}

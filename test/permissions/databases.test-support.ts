/**
 * What a user that is held to databases may run. It is written apart from the door's own table, so that a new command which needs no database
 * fails the test until somebody has asked what it tells of the databases of others, and what it does to them.
 */
const names = (text: string): string[] => text.trim().split(/\s+/);

/** They are taken in a database that the user lacks. */
export const WITHOUT_DATABASE = names(`
  acl|cat acl|dryrun acl|genpass acl|getuser acl|list acl|users acl|whoami asking auth bgrewriteaof bgsave
  client|caching client|capa client|getname client|getredir client|id client|import-source client|info client|kill client|list client|no-evict
  client|no-touch client|order client|pause client|reply client|setinfo client|setname client|tracking client|trackinginfo client|unblock
  client|unpause cluster|count-failure-reports cluster|getslotmigrations cluster|info cluster|keyslot cluster|links cluster|myid
  cluster|myshardid cluster|nodes cluster|replicas cluster|shards cluster|slaves cluster|slot-stats cluster|slots
  command command|count command|docs command|getkeys command|getkeysandflags command|info command|list commandlog|len commandlog|reset
  config|get config|resetstat config|rewrite debug|loadaof debug|reload debug|set-active-expire debug|sleep discard echo exec
  function|dump function|list function|stats hello hotkeys|reset hotkeys|start hotkeys|stop info lastsave
  latency|doctor latency|graph latency|histogram latency|history latency|latest latency|reset lolwut
  memory|doctor memory|malloc-stats memory|purge memory|stats module|list monitor multi pfselftest ping psubscribe publish
  pubsub|channels pubsub|numpat pubsub|numsub pubsub|shardchannels pubsub|shardnumsub punsubscribe quit readonly readwrite reset role save
  script|exists script|flush script|load script|show select slowlog|len slowlog|reset spublish ssubscribe subscribe sunsubscribe swapdb time
  unsubscribe unwatch wait waitaof`);

/** They are refused also in its own database, if the spread one is not among them. */
export const NEVER_WHEN_HELD = names(`
  acl|deluser acl|log acl|setuser cluster|countkeysinslot cluster|getkeysinslot commandlog|get config|set flushall
  function|delete function|flush function|load function|restore hotkeys|get slowlog|get`);

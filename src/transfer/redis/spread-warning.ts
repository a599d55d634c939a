/** Warns who moves a program for one Redis into a database whose keys are spread, where its commands would get CROSSSLOT. */
import { RespError } from '../../clients/redis/resp-connection.ts';
import type { Database } from './key-copier.ts';
import { ANY_DATABASE, type RedisServer } from './server.ts';

/** They take several keys, and the single-endpoint port does not split them. */
const SEVERAL_KEYS = new Set(
  `exec eval evalsha fcall mset msetnx rename renamenx copy rpoplpush brpoplpush lmove blmove blpop brpop lmpop blmpop smove sunion
  sinter sdiff sintercard sunionstore sinterstore sdiffstore zunion zinter zdiff zunionstore zinterstore zdiffstore zrangestore
  bzpopmin bzpopmax zmpop bzmpop pfmerge bitop geosearchstore xread xreadgroup`.split(/\s+/),
);

/** The names, in small letters. Undefined when the server does not tell. */
export async function commandsRunBy(source: RedisServer): Promise<string[] | undefined> {
  const [statistics] = await source.batch(ANY_DATABASE, [['INFO', 'commandstats']]);
  if (typeof statistics !== 'string') return undefined;
  return [...statistics.matchAll(/^cmdstat_(\w+):/gm)].map(([, name = '']) => name);
}

/** For a source that is no cluster, and has `run` these commands. Null when there is nothing to say. */
export async function spreadWarning(
  { server: target, number: database }: Database,
  run: readonly string[] | undefined,
): Promise<string | null> {
  // Reads nothing unless these keys exist, whose slots differ.
  const [probe] = await target.batch(database, [['SINTERCARD', '2', '{a}folkmoot-import', '{b}folkmoot-import']]);
  if (!(probe instanceof RespError) || probe.prefix !== 'CROSSSLOT') return null;
  const isKnown = run !== undefined;
  const used = (run ?? []).filter((name) => SEVERAL_KEYS.has(name)).sort();
  if (isKnown && used.length === 0) return null;
  const what = isKnown
    ? `The source has run ${used.join(', ').toUpperCase()}`
    : 'Programs may use several keys at once';
  return (
    `warning: database ${database} of the target is spread over slots. ${what}, which gets CROSSSLOT there unless the keys share a hash tag. ` +
    'Import into another database, or into a cluster that was formed with --redis-keys=together.'
  );
}

/** What SENTINEL, ROLE and INFO answer at the sentinel port. */
import { countMachines } from '../../../cluster/machines.ts';
import type { NodeView } from '../../../cluster/view.ts';
import type { ClientMemory } from '../../common/client-memory.ts';
import { arityText, replyError, unknownSubcommandText } from '../protocol/errors.ts';
import type { ReplyWriter } from '../protocol/reply-writer.ts';
import type { Request } from '../protocol/request.ts';
import { REDIS_VERSION } from '../protocol/version.ts';
import type { DoorServices } from '../server/connection-view.ts';
import type { MasterWatch } from './master-watch.ts';

export interface Sentinel {
  readonly door: DoorServices;
  readonly memory: ClientMemory;
  readonly watch: MasterWatch;
  /** Of the master; all mean this cluster. */
  readonly names: readonly string[];
}

type Fields = Readonly<Record<string, string | number>>;

const WITHOUT_NAME = ['MASTERS', 'MYID', 'HELP'];
const WITH_NAME = ['MASTER', 'GET-MASTER-ADDR-BY-NAME', 'SENTINELS', 'REPLICAS', 'SLAVES', 'CKQUORUM'];
const CHANGING = ['FAILOVER', 'MONITOR', 'REMOVE', 'RESET', 'SET', 'CONFIG', 'FLUSHCONFIG'];

export function answerSentinel(sentinel: Sentinel, request: Request, reply: ReplyWriter): void {
  if (request.count < 2) throw replyError(arityText('sentinel'));
  const word = request.word(1);
  if (CHANGING.includes(word))
    throw replyError(`ERR SENTINEL ${word} is not supported: the cluster fails over by itself; see "folkmoot drain"`);
  const hasName = WITH_NAME.includes(word);
  if (!hasName && !WITHOUT_NAME.includes(word)) throw replyError(unknownSubcommandText(request.string(1), 'SENTINEL'));
  if (request.count !== (hasName ? 3 : 2)) throw replyError(arityText(`sentinel|${word.toLowerCase()}`));
  if (hasName) answerAbout(sentinel, word, request.bytes(2).toString(), reply);
  else if (word === 'MASTERS') writeList(reply, mastersOf(sentinel, sentinel.names));
  else if (word === 'MYID') reply.text(idOf(sentinel));
  else writeTexts(reply, [...WITH_NAME.map((each) => `${each} <master-name>`), ...WITHOUT_NAME]);
}

function answerAbout(sentinel: Sentinel, word: string, name: string, reply: ReplyWriter): void {
  const { watch, names } = sentinel;
  const [master] = names.includes(name) ? mastersOf(sentinel, [name]) : [];
  if (word === 'GET-MASTER-ADDR-BY-NAME') {
    if (master === undefined || watch.isUnsure) reply.nullArray();
    else writeTexts(reply, [String(master['ip']), String(master['port'])]);
  } else if (master === undefined) throw replyError('ERR No such master with that name');
  else if (word === 'MASTER') writeFields(reply, master);
  else if (word === 'SENTINELS') writeList(reply, watch.peers.map(peerFields));
  else if (word === 'CKQUORUM') {
    const usable = 1 + watch.peers.filter(({ alive }) => alive).length;
    if (watch.isUnsure) throw replyError(`NOQUORUM ${usable} usable Sentinels. This node reaches no majority`);
    reply.status(`OK ${usable} usable Sentinels. Quorum and failover authorization can be reached`);
    // No replicas: clients check the role of what is listed, and every node says that it is a master.
  } else reply.array(0);
}

/** None while no leader has been heard of. */
function mastersOf({ door, watch }: Sentinel, names: readonly string[]): Fields[] {
  const master = watch.look();
  if (master === undefined) return [];
  return names.map((name) => ({
    name,
    ip: master.host,
    port: master.ports.redisSingle,
    runid: master.redisId,
    flags: master.alive && !watch.isUnsure ? 'master' : 's_down,master',
    'role-reported': 'master',
    'num-slaves': 0,
    'num-other-sentinels': watch.peers.length,
    quorum: Math.floor(countMachines(door.topology.view().nodes) / 2) + 1,
  }));
}

function peerFields({ redisId, host, ports, alive }: NodeView): Fields {
  const flags = alive ? 'sentinel' : 's_down,sentinel';
  return { name: redisId, ip: host, port: ports.sentinel ?? 0, runid: redisId, flags };
}

function idOf({ door: { topology } }: Sentinel): string {
  return topology.node(topology.view().self)?.redisId ?? '';
}

export function infoOf(sentinel: Sentinel, sections: readonly string[]): string {
  const masters = mastersOf(sentinel, sentinel.names).map(({ name, flags, ip, port }, at) => {
    const status = flags === 'master' ? 'ok' : 'sdown';
    const sentinels = sentinel.watch.peers.length + 1;
    return `master${at}:name=${name},status=${status},address=${ip}:${port},slaves=0,sentinels=${sentinels}`;
  });
  const all = {
    Server: [`redis_version:${REDIS_VERSION}`, 'redis_mode:sentinel', `run_id:${idOf(sentinel)}`],
    Sentinel: [`sentinel_masters:${masters.length}`, 'sentinel_tilt:0', ...masters],
  };
  const wantsAll = sections.length === 0 || sections.some((each) => ['ALL', 'DEFAULT', 'EVERYTHING'].includes(each));
  return Object.entries(all)
    .filter(([title]) => wantsAll || sections.includes(title.toUpperCase()))
    .map(([title, lines]) => [`# ${title}`, ...lines, ''].join('\r\n'))
    .join('\r\n');
}

export function writeTexts(reply: ReplyWriter, texts: readonly string[]): void {
  reply.array(texts.length);
  for (const text of texts) reply.utf8(text);
}

function writeList(reply: ReplyWriter, list: readonly Fields[]): void {
  reply.array(list.length);
  for (const fields of list) writeFields(reply, fields);
}

function writeFields(reply: ReplyWriter, fields: Fields): void {
  const entries = Object.entries(fields);
  reply.map(entries.length);
  for (const text of entries.flat()) reply.utf8(String(text));
}

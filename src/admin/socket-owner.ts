/**
 * Which user of this machine has the other end of a connection that comes from it: Linux tells that of one socket (socket-diagnosis.ts), and
 * lists it for all in /proc/net, which sandboxes allow too. Elsewhere nobody can say.
 */

import { readFile } from 'node:fs/promises';
import type { Ends } from '../base/network.ts';
import { addressBytes, plainAddress } from '../base/networks.ts';
import { type Endpoint, userOfSocket } from './socket-diagnosis.ts';

const WORD_BYTES = 4;
/** Columns of a line: number, local address, remote address, state, queues, timer, retransmissions, user, timeout, inode. */
const LOCAL = 1;
const REMOTE = 2;
const STATE = 3;
const USER = 7;
const INODE = 9;
const ESTABLISHED = '01';
/** Before an address of IPv4 where the socket takes both. */
const MAPPED = '0000000000000000FFFF0000';
const MAPS_ALL_USERS = /^\s*0\s+0\s+4294967295\s*$/;
const NOBODY = 65_534;

let unmappedUser: Promise<number | null> | undefined;

/**
 * `own`: root or this process's account, which can both read the node's data folder anyway. `ended`: the connection is over, so its other
 * end has no owner any more. `other`: any other account, or one that cannot be told.
 */
export type PeerAccount = 'own' | 'other' | 'ended';

export async function accountOfPeer(socket: Ends): Promise<PeerAccount> {
  // A socket forgets its addresses when it closes, which it may do meanwhile.
  const { remoteAddress = '', remotePort = 0, localAddress = '', localPort = 0 } = socket;
  const ends = { remoteAddress, remotePort, localAddress, localPort };
  // The list is read in pieces, and skips a line when other sockets close in between.
  let owner = await ownerOfPeer(ends);
  if (typeof owner !== 'number') owner = await ownerOfPeer(ends);
  if (owner === 'ended') return owner;
  if (owner === 0) return 'own';
  unmappedUser ??= readUnmappedUser();
  return owner === process.getuid?.() && owner !== (await unmappedUser) ? 'own' : 'other';
}

/** Within a user namespace, Linux gives one number to all users that have none there (user_namespaces(7)). Null if each has its own. */
async function readUnmappedUser(): Promise<number | null> {
  if (MAPS_ALL_USERS.test(await textOf('/proc/self/uid_map'))) return null;
  return Number((await textOf('/proc/sys/kernel/overflowuid')) || NOBODY);
}

/** The user's number; null when the connection may be open, but its other end is not to be found. */
export async function ownerOfPeer(socket: Ends): Promise<number | 'ended' | null> {
  const [remote, local] = endpointsOf(socket);
  // A closed socket has no ports, and a question for port 0 would find one that listens.
  if (remote.port === 0 || local.port === 0) return 'ended';
  return userOfSocket(remote, local) ?? (await listedOwner(remote, local));
}

/** The other end first. */
export function endpointsOf(socket: Ends): [Endpoint, Endpoint] {
  const { remoteAddress = '', remotePort = 0, localAddress = '', localPort = 0 } = socket;
  return [
    { address: addressBytes(plainAddress(remoteAddress)), port: remotePort },
    { address: addressBytes(plainAddress(localAddress)), port: localPort },
  ];
}

export async function listedOwner(remote: Endpoint, local: Endpoint): Promise<number | 'ended' | null> {
  const [there, here] = [socketName(remote), socketName(local)];
  let hasList = false;
  let isOpenHere = false;
  for (const file of ['/proc/net/tcp', '/proc/net/tcp6']) {
    const list = await textOf(file);
    // Its heading has no colon.
    hasList ||= list.includes(':');
    for (const line of list.split('\n')) {
      if (!line.includes(there)) continue;
      const columns = line.replaceAll(` ${MAPPED}`, ' ').trim().split(/\s+/);
      // A socket that its process has closed has no inode, and is listed as root's.
      if (columns[LOCAL] === there && columns[REMOTE] === here && columns[INODE] !== '0') return Number(columns[USER]);
      if (columns[LOCAL] === here && columns[REMOTE] === there) isOpenHere = columns[STATE] === ESTABLISHED;
    }
  }
  return hasList && !isOpenHere ? 'ended' : null;
}

/** Empty if it cannot be read. */
function textOf(file: string): Promise<string> {
  return readFile(file, 'latin1').catch(() => '');
}

/** As the files name it: words of 32 bits in the order of this machine, in hexadecimal digits. */
function socketName({ address, port }: Endpoint): string {
  let name = '';
  for (let at = 0; at < address.length; at += WORD_BYTES) {
    name += address.readUInt32LE(at).toString(16).padStart(8, '0');
  }
  return `${name}:${port.toString(16).padStart(4, '0')}`.toUpperCase();
}

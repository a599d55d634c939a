/**
 * Which user of this machine has the other end of a connection that comes from it: Linux tells that of every socket in /proc/net. Elsewhere
 * nobody can say.
 */

import { readFile } from 'node:fs/promises';
import type { Ends } from '../base/network.ts';
import { addressBytes, plainAddress } from '../base/networks.ts';

const WORD_BYTES = 4;
/** Columns of a line: number, local address, remote address, state, queues, timer, retransmissions, user, timeout, inode. */
const LOCAL = 1;
const REMOTE = 2;
const USER = 7;
const INODE = 9;
/** Before an address of IPv4 where the socket takes both. */
const MAPPED = '0000000000000000FFFF0000';

/** Whether the other end belongs to root or to this process's account. Both can read the node's data folder anyway. */
export async function isOwnAccount(socket: Ends): Promise<boolean> {
  // The list is read in pieces, and skips a line when other sockets close in between.
  const account = (await ownerOfPeer(socket)) ?? (await ownerOfPeer(socket));
  return account === 0 || account === process.getuid?.();
}

/** The user's number; null when it is not to be found. */
export async function ownerOfPeer(socket: Ends): Promise<number | null> {
  const { remoteAddress = '', remotePort = 0, localAddress = '', localPort = 0 } = socket;
  // Seen from there.
  const [local, remote] = [socketName(remoteAddress, remotePort), socketName(localAddress, localPort)];
  for (const file of ['/proc/net/tcp', '/proc/net/tcp6']) {
    for (const line of (await readFile(file, 'latin1').catch(() => '')).split('\n')) {
      if (!line.includes(local)) continue;
      const columns = line.replaceAll(` ${MAPPED}`, ' ').trim().split(/\s+/);
      // A socket that its process has closed has no inode, and is listed as root's.
      if (columns[LOCAL] === local && columns[REMOTE] === remote && columns[INODE] !== '0')
        return Number(columns[USER]);
    }
  }
  return null;
}

/** As the files name it: words of 32 bits in the order of this machine, in hexadecimal digits. */
function socketName(address: string, port: number): string {
  const bytes = addressBytes(plainAddress(address));
  let name = '';
  for (let at = 0; at < bytes.length; at += WORD_BYTES) {
    name += bytes.readUInt32LE(at).toString(16).padStart(8, '0');
  }
  return `${name}:${port.toString(16).padStart(4, '0')}`.toUpperCase();
}

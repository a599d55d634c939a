/**
 * Asks Linux about one TCP socket by its addresses (sock_diag(7)). That takes constant time, while the lists in /proc/net grow with all
 * sockets of the machine, also with those that have closed within the last minute.
 */
import { closeSync, readSync, writeSync } from 'node:fs';
import { CLOEXEC, koffi, NONBLOCK } from '../base/link/linux.ts';
import { MAY_HAVE_SOCKET_CALLS } from '../base/link/socket-calls.ts';

export interface Endpoint {
  /** Four bytes, or sixteen. */
  readonly address: Buffer;
  readonly port: number;
}

const [AF_INET, AF_INET6, AF_NETLINK] = [2, 10, 16];
const [SOCK_DGRAM, IPPROTO_TCP] = [2, 6];
const [NETLINK_SOCK_DIAG, SOCK_DIAG_BY_FAMILY, NLM_F_REQUEST] = [4, 20, 1];

/** Offsets in bytes: a `struct nlmsghdr`, and behind it a `struct inet_diag_req_v2` or a `struct inet_diag_msg`. */
const Header = { length: 0, type: 4, flags: 6 } as const;
const Question = {
  family: 16,
  protocol: 17,
  states: 20,
  ports: 24,
  local: 28,
  remote: 44,
  cookie: 64,
  end: 72,
} as const;
const Answer = { ports: 20, user: 80, inode: 84, end: 88 } as const;
const PORTS_BYTES = 4;

let openSocket: ((domain: number, type: number, protocol: number) => number) | undefined;

/** The user of the process that has this end of a connection open. Undefined if there is none, or if the system does not tell. */
export function userOfSocket(local: Endpoint, remote: Endpoint): number | undefined {
  if (!MAY_HAVE_SOCKET_CALLS || local.address.length !== remote.address.length) return undefined;
  const question = Buffer.alloc(Question.end);
  question.writeUInt32LE(Question.end, Header.length);
  question.writeUInt16LE(SOCK_DIAG_BY_FAMILY, Header.type);
  question.writeUInt16LE(NLM_F_REQUEST, Header.flags);
  question[Question.family] = local.address.length === 4 ? AF_INET : AF_INET6;
  question[Question.protocol] = IPPROTO_TCP;
  question.fill(0xff, Question.states, Question.ports).fill(0xff, Question.cookie);
  question.writeUInt16BE(remote.port, question.writeUInt16BE(local.port, Question.ports));
  local.address.copy(question, Question.local);
  remote.address.copy(question, Question.remote);
  const answer = ask(question);
  if (answer === undefined || answer.readUInt16LE(Header.type) !== SOCK_DIAG_BY_FAMILY) return undefined;
  // Without such a connection, Linux answers with a socket that listens at the local port.
  const isAsked = answer.readUIntBE(Answer.ports, PORTS_BYTES) === question.readUIntBE(Question.ports, PORTS_BYTES);
  // A socket that its process has closed has no inode, and may be given as root's.
  return isAsked && answer.readUInt32LE(Answer.inode) !== 0 ? answer.readUInt32LE(Answer.user) : undefined;
}

/** The kernel has answered when the write returns. Sandboxes may refuse any of the steps. */
function ask(question: Buffer): Buffer | undefined {
  let descriptor = -1;
  try {
    openSocket ??= koffi().load(null).func('int socket(int, int, int)');
    descriptor = openSocket(AF_NETLINK, SOCK_DGRAM | NONBLOCK | CLOEXEC, NETLINK_SOCK_DIAG);
    writeSync(descriptor, question);
    const answer = Buffer.alloc(Answer.end);
    return readSync(descriptor, answer) === Answer.end ? answer : undefined;
  } catch {
    return undefined;
  } finally {
    if (descriptor >= 0) closeSync(descriptor);
  }
}

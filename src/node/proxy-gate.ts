/**
 * The first stop of a connection on a node with `--proxy-networks`, before TLS. One from those networks must begin with a PROXY header, and
 * no other may: guessing would let a client name any address through a balancer that sends no header.
 */
import type { Socket } from 'node:net';
import type { AuditDoor } from '../base/audit.ts';
import { isWithinMachine, noteProxied } from '../base/client-origin.ts';
import { Lobby } from '../base/lobby.ts';
import { isInNetworks, type Network, plainAddress } from '../base/networks.ts';
import { type HeaderReading, readProxyHeader } from './proxy-header.ts';

/** A balancer sends its header at once and in one piece. This allows for a lost packet. */
const HEADER_TIMEOUT_MS = 3_000;
/** A door's own limit counts connections only from when it gets them. */
const WAITING_MAX = 4_096;

/** Hands a connection on, with its header taken off, or closes it. */
export type ProxyGate = (socket: Socket, pass: (socket: Socket) => void) => void;

type Header = 'required' | 'allowed' | 'forbidden';
type Verdict = 'pass' | 'wait' | { readonly refusal: string };

export interface ProxyOptions {
  readonly networks: readonly Network[];
  readonly refused: (from: string, door: AuditDoor, reason: string) => void;
}

/** `isOver`: no more bytes are waited for. */
export function verdictOn(reading: HeaderReading, header: Header, isOver: boolean): Verdict {
  const isHeader = reading.kind !== 'none' && (reading.kind !== 'incomplete' || reading.hasSignature);
  if (isHeader && header === 'forbidden') return { refusal: 'a PROXY header from outside --proxy-networks' };
  if (reading.kind === 'invalid') return { refusal: `a PROXY header that is ${reading.why}` };
  if (reading.kind === 'header') return 'pass';
  if (reading.kind === 'incomplete' && !isOver) return 'wait';
  if (isHeader) return { refusal: 'a PROXY header that is cut short' };
  return header === 'required' ? { refusal: 'no PROXY header from within --proxy-networks' } : 'pass';
}

/** Undefined without such networks: connections then go to their door untouched. */
export function proxyGate({ networks, refused }: ProxyOptions, door: AuditDoor): ProxyGate | undefined {
  if (networks.length === 0) return undefined;
  const lobby = new Lobby<Socket>();
  return (socket, pass) => {
    const from = plainAddress(socket.remoteAddress);
    // A connection that was reset has no address. HAProxy ends its health checks so.
    if (from === '') {
      socket.destroy();
      return;
    }
    let header: Header = isInNetworks(from, networks) ? 'required' : 'forbidden';
    // Root on the node keeps its way in, also beside a balancer on the same machine.
    if (header === 'required' && door === 'admin' && isWithinMachine(socket)) header = 'allowed';
    if (lobby.size >= WAITING_MAX) lobby.makeRoomFor(from);
    lobby.enter(socket, from);
    awaitHeader(socket, header, (verdict) => {
      lobby.leave(socket);
      if (verdict === 'pass') pass(socket);
      else if (verdict !== undefined) refused(from, door, verdict.refusal);
    });
  };
}

/** `done` is called once; without a verdict for a connection that has ended by itself, as a health check does. */
function awaitHeader(socket: Socket, header: Header, done: (verdict?: Exclude<Verdict, 'wait'>) => void): void {
  let received: Buffer = Buffer.alloc(0);
  let isDecided = false;
  const decide = (isOver: boolean): void => {
    if (isDecided) return;
    for (let chunk = socket.read(); chunk !== null; chunk = socket.read()) received = Buffer.concat([received, chunk]);
    const reading = readProxyHeader(received);
    const verdict = verdictOn(reading, header, isOver);
    if (verdict === 'wait') return;
    isDecided = true;
    clearTimeout(deadline);
    socket.off('readable', onReadable).off('end', onOver).off('close', onOver);
    const isGone = (): boolean => socket.destroyed || socket.readableEnded;
    if (verdict !== 'pass' || isGone()) {
      done(verdict === 'pass' || (isGone() && received.length === 0) ? undefined : verdict);
      socket.destroy();
      return;
    }
    const rest = reading.kind === 'header' ? received.subarray(reading.length) : received;
    if (reading.kind === 'header')
      noteProxied(socket, reading.client ?? { address: socket.remoteAddress ?? '', port: socket.remotePort ?? 0 });
    if (rest.length > 0) socket.unshift(rest);
    // The stream notices only in the next tick that nobody listens to `readable` any more.
    setImmediate(() => {
      if (isGone()) socket.destroy();
      done(socket.destroyed ? undefined : 'pass');
    });
  };
  const onReadable = (): void => decide(false);
  const onOver = (): void => decide(true);
  // After what has arrived is read: it may be this process that has stood still.
  const deadline = setTimeout(() => setImmediate(onOver), HEADER_TIMEOUT_MS);
  socket.on('error', () => undefined);
  socket.on('readable', onReadable).on('end', onOver).on('close', onOver);
}

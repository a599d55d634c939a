import { LivenessCore } from '../../src/cluster/liveness/core.ts';
import { DatagramType, encodeDatagram, newDatagram } from '../../src/cluster/liveness/datagram.ts';
import { LivenessMemory } from '../../src/cluster/liveness/memory.ts';
import { decodeRequest } from '../../src/cluster/membership/cluster-messages.ts';
import { FRAME_HEADER_BYTES } from '../../src/cluster/transport/frame-buffer.ts';
import { encodeHello, type Hello, HelloKind, NO_CLUSTER } from '../../src/cluster/transport/handshake.ts';
import { CLUSTER, Station } from '../../src/cluster/transport/rig.test-support.ts';
import { ManualClock, MemoryNetwork } from '../../src/cluster/transport/world.test-support.ts';
import type { Surface, Wire } from './surface.test-support.ts';

const PORT = 7_071;
const PREFIX_BYTES = 8;

const member: Hello = {
  versionMin: 6,
  versionMax: 7,
  kind: HelloKind.member,
  clusterId: CLUSTER,
  from: 2,
  epoch: 7,
  process: 99,
  to: 1,
  extra: Buffer.from('{"host":"203.0.113.9","port":7071}'),
};
const guest: Hello = {
  ...member,
  kind: HelloKind.guest,
  clusterId: NO_CLUSTER,
  from: 0,
  to: 0,
  extra: Buffer.alloc(0),
};

function frame(value: unknown): Buffer {
  const body = Buffer.from(JSON.stringify(value));
  const head = Buffer.alloc(FRAME_HEADER_BYTES);
  head.writeUInt32LE(body.length);
  return Buffer.concat([head, body]);
}

const ports = { redis: 1, redisSingle: 2, cql: 3, postgres: 4, postgresRead: 5, admin: 6, peer: 7 };
const join = { type: 'join', version: 7, token: 't', redisId: 'r', name: 'n', host: '203.0.113.9', zone: '', ports };

/** The handshake of peers, and what guests ask. */
export async function peerSurface(): Promise<Surface> {
  const clock = new ManualClock();
  const network = new MemoryNetwork(clock);
  const station = await new Station({ network, clock }, { host: '203.0.113.1', seed: 1 }).listen(PORT);
  station.join(1, 3, [{ node: 2, host: '203.0.113.2', port: PORT }]);
  station.onGuest = (request, respond) => respond(Buffer.from(JSON.stringify(decodeRequest(request))));
  return {
    name: 'peers',
    answers: ['wrong cluster', 'is not a member', '"type":"join"', 'no common protocol version'],
    dialogues: [
      [encodeHello(guest), frame({ type: 'hello', node: 3, damaged: 2 }), frame(join)],
      [encodeHello(guest), frame({ type: 'rebuildNode', node: 2, clusterId: CLUSTER, epoch: 1 })],
      [encodeHello({ ...member, clusterId: 'ab'.repeat(16) })],
      [encodeHello({ ...member, from: 9 })],
      [encodeHello({ ...member, kind: HelloKind.bulk })],
      [encodeHello({ ...member, kind: HelloKind.tunnel })],
    ],
    // The length is right, so that what follows it is looked at.
    seal: (bytes, index) => {
      const length_at = index === 0 ? 4 : 0;
      if (bytes.length < PREFIX_BYTES) return bytes;
      const sealed = Buffer.from(bytes);
      sealed.writeUInt32LE(bytes.length - (index === 0 ? PREFIX_BYTES : FRAME_HEADER_BYTES), length_at);
      return sealed;
    },
    connect: (): Wire => {
      const connection = network.connect('203.0.113.1', PORT);
      const received: Buffer[] = [];
      const wire = {
        destroyed: false,
        get received(): Buffer {
          return Buffer.concat(received);
        },
        deliver: (chunk: Buffer | null): void => {
          if (chunk === null) connection.end();
          else connection.write(chunk);
        },
      };
      connection.onData = (chunk) => received.push(Buffer.from(chunk));
      connection.onClose = () => {
        wire.destroyed = true;
      };
      clock.advance(5);
      return wire;
    },
    turn: async () => clock.advance(5),
    objection: (received) => {
      if (received.length > 0 && received.toString('latin1', 0, 4) !== 'FMRE') return 'that is no answer to a hello';
      return station.frames.length > 0 ? 'a stranger was taken for a member' : '';
    },
    stop: () => station.transport.stop(),
  };
}

/** Datagrams of those who do not have the key of the cluster. */
export function datagramSurface(): Surface {
  const memory = new LivenessMemory();
  let now_ms = 1_000;
  let reached = '';
  const world = {
    now_ms: () => now_ms,
    send: () => {
      reached = 'a stranger was answered';
    },
    changed: () => {
      reached = 'a stranger has changed who is alive';
    },
  };
  const options = {
    heartbeat_interval_ms: 10,
    promise_ms: 100,
    promise_used: 0.9,
    loop_age_ms_max: 1_000,
    sync_age_ms_max: 1_000,
    sealKey: 'aa'.repeat(32),
  };
  const core = new LivenessCore(memory, world, { clusterId: CLUSTER, node: 1, epoch: 3 } as never, options as never);
  core.setPeers([{ node: 2, slot: 1 }]);
  const datagram = (type: DatagramType): Buffer =>
    encodeDatagram(
      { ...newDatagram(), type, from: 2, to: 1, epoch: 7, sequence: 5, sentAt_us: 1, supportedEpoch: 3, generation: 9 },
      Buffer.from(CLUSTER, 'hex'),
      Buffer.from('bb'.repeat(32), 'hex'),
    );
  return {
    name: 'datagrams',
    answers: [],
    dialogues: [[datagram(DatagramType.heartbeat)], [datagram(DatagramType.support)]],
    connect: (): Wire => ({
      received: Buffer.alloc(0),
      destroyed: true,
      deliver: (chunk) => {
        now_ms += 1;
        if (chunk !== null) core.receive(chunk);
      },
    }),
    turn: async () => undefined,
    objection: () => reached,
    stop: async () => undefined,
  };
}

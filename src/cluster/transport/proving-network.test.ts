import { beforeEach, describe, expect, it } from 'vitest';
import type { Connection } from '../../base/network.ts';
import { ClusterSecret } from './cluster-secret.ts';
import { encodeHello, HelloKind } from './handshake.ts';
import { ProvingNetwork } from './proving-network.ts';
import { CLUSTER, Station } from './rig.test-support.ts';
import { ManualClock, MemoryNetwork } from './world.test-support.ts';

const PORT = 7071;
const SECRET = 'a'.repeat(32);
let clock: ManualClock;
let network: MemoryNetwork;

beforeEach(() => {
  clock = new ManualClock();
  network = new MemoryNetwork(clock);
});

type Knowledge = 'strict' | 'lenient' | 'other, strict' | 'other, lenient' | 'none' | 'old version';

function secretOf(knowledge: Knowledge): ClusterSecret {
  const secret = new ClusterSecret();
  if (knowledge !== 'none') secret.take(knowledge.startsWith('other') ? 'b'.repeat(32) : SECRET);
  secret.use();
  if (knowledge.endsWith('strict')) secret.beStrict();
  return secret;
}

const addressOf = (node: number) => ({ node, host: `127.0.0.${node}`, port: PORT });

/** Nodes 1, 2 ..., after they have had time to meet. */
async function meet(...knowledge: Knowledge[]): Promise<Station[]> {
  const addresses = knowledge.map((_, index) => addressOf(index + 1));
  const stations = await Promise.all(
    knowledge.map((what, index) => {
      const own = what === 'old version' ? network : new ProvingNetwork(network, secretOf(what));
      return new Station({ network: own, clock }, { host: `127.0.0.${index + 1}`, seed: index + 1 }).listen(PORT);
    }),
  );
  for (const [index, station] of stations.entries()) station.join(index + 1, 1, addresses);
  clock.advance(1_000);
  return stations;
}

const areConnected = ([a, b]: Station[]): boolean =>
  a?.transport.connected(2) === true && b?.transport.connected(1) === true;

describe('nodes of one secret', () => {
  it.each([1, 5, Number.POSITIVE_INFINITY])('connect and talk, in pieces of %s bytes', async (bytes) => {
    network.piece_bytes = bytes;
    const [a, b] = (await meet('strict', 'strict')) as [Station, Station];
    expect(areConnected([a, b])).toBe(true);
    a.transport.send(2, 1, Buffer.from('one'));
    b.transport.send(1, 1, Buffer.from('two'));
    clock.advance(1_000);
    expect(b.frames).toEqual([{ from: 1, channel: 1, text: 'one' }]);
    expect(a.frames).toEqual([{ from: 2, channel: 1, text: 'two' }]);
  });

  it('have tunnels and guests that are proven, too', async () => {
    const [a, b] = (await meet('strict', 'strict')) as [Station, Station];
    let heard = '';
    b.onTunnel = () => (connection) => {
      connection.onData = (chunk) => {
        heard += chunk.toString();
        connection.write(Buffer.from('echo'));
      };
    };
    const tunnel = a.transport.openTunnel(2, Buffer.from('name'));
    let answer = '';
    tunnel.onData = (chunk) => {
      answer += chunk.toString();
    };
    tunnel.write(Buffer.from('hello'));
    const guest = a.transport.guestCall('127.0.0.2', PORT, Buffer.from('who'), 1_000);
    clock.advance(100);
    expect([heard, answer]).toEqual(['hello', 'echo']);
    await expect(guest).resolves.toEqual(Buffer.from('who'));
  });
});

describe('a strict node', () => {
  it.each<Knowledge>(['none', 'other, lenient', 'other, strict', 'old version'])(
    'has nothing to do with one of knowledge "%s", whoever calls',
    async (knowledge) => {
      const [a, b] = (await meet('strict', knowledge)) as [Station, Station];
      expect([a.events, b.events]).toEqual([[], []]);
      expect(a.logs.join()).toMatch(/secret/);
      expect(b.logs.join()).toMatch(/secret/);
      const asked = b.transport.guestCall('127.0.0.1', PORT, Buffer.from('who'), 1_000).catch(String);
      const asks = a.transport.guestCall('127.0.0.2', PORT, Buffer.from('who'), 1_000).catch(String);
      clock.advance(2_000);
      expect(await asked).toMatch(/secret/);
      expect(await asks).toMatch(/secret/);
    },
  );

  it('is not deceived by what another connection has shown', async () => {
    const [, b] = (await meet('strict', 'strict')) as [Station, Station];
    const said: Buffer[] = [];
    // Somebody on the way writes down what node 1 says to node 2, and says it again later.
    const tapped = new ProvingNetwork(tapping(network, said), secretOf('strict'));
    const member = new Station({ network: tapped, clock }, { host: '127.0.0.3', seed: 3 });
    const call = member.transport.guestCall('127.0.0.2', PORT, Buffer.from('who'), 1_000);
    clock.advance(100);
    expect(String(await call)).toBe('who');
    expect(said.length).toBe(3);
    const asked = b.frames.length;
    const connection = network.connect('127.0.0.2', PORT);
    let heard = '';
    connection.onData = (chunk) => {
      heard += chunk.toString('latin1');
    };
    connection.onConnect = () => connection.write(said[0] as Buffer);
    clock.advance(100);
    connection.write(said[1] as Buffer);
    clock.advance(100);
    connection.write(said[2] as Buffer);
    clock.advance(100);
    expect(heard).toMatch(/another secret/);
    expect(heard).not.toMatch(/who/);
    expect(b.frames.length).toBe(asked);
  });

  it('is not deceived by its own proof', async () => {
    // An impostor has no secret: it sends the node's words back, on the same connection and as a caller of its own.
    await network.listen('127.0.0.2', PORT, (connection) => {
      connection.onData = (chunk) => {
        if (chunk.toString('latin1', 0, 4) === 'FMHI') {
          const challenge = Buffer.alloc(40, 7);
          challenge.write('FMCH', 0);
          challenge.writeUInt32LE(32, 4);
          connection.write(challenge);
        } else {
          const proof = Buffer.alloc(40);
          proof.write('FMPR', 0);
          proof.writeUInt32LE(32, 4);
          chunk.copy(proof, 8, 40, 72);
          connection.write(proof);
        }
      };
    });
    const proving = new ProvingNetwork(network, secretOf('strict'));
    const a = new Station({ network: proving, clock }, { host: '127.0.0.1', seed: 1 });
    const call = a.transport.guestCall('127.0.0.2', PORT, Buffer.from('who'), 1_000).catch(String);
    clock.advance(1_000);
    expect(await call).toMatch(/another secret/);
  });

  it('drops who sends anything else', async () => {
    const [a] = (await meet('strict', 'strict')) as [Station];
    const ends: string[] = [];
    const hello = encodeHello({
      versionMin: 6,
      versionMax: 7,
      kind: HelloKind.member,
      clusterId: CLUSTER,
      from: 2,
      epoch: 1,
      process: 1,
      to: 1,
      extra: Buffer.alloc(0),
    });
    const marked = Buffer.from(hello);
    marked[11] = 1;
    const says = [[Buffer.from('GET / HTTP/1.1\r\n\r\n')], [Buffer.concat([hello, hello])], [marked, marked], [marked]];
    for (const [index, words] of says.entries()) {
      const connection = network.connect('127.0.0.1', PORT);
      connection.onClose = () => ends.push(`${index}`);
      connection.onConnect = () => {
        for (const word of words) connection.write(word);
      };
    }
    clock.advance(10_000);
    expect(ends.sort()).toEqual(['0', '1', '2', '3']);
    expect(a.transport.stats().strangers).toBe(0);
    expect(a.transport.connected(2)).toBe(true);
  });
});

describe('until a cluster is strict', () => {
  it.each<Knowledge>(['lenient', 'none', 'other, lenient', 'old version'])(
    'a node that knows the secret and one of knowledge "%s" go on together',
    async (knowledge) => {
      const stations = await meet('lenient', knowledge);
      expect(areConnected(stations)).toBe(true);
    },
  );

  it('a node sees who knows the secret', async () => {
    const secret = secretOf('lenient');
    await meet('lenient', 'none');
    const asking = new Station({ network: new ProvingNetwork(network, secret), clock }, { host: '127.0.0.3', seed: 3 });
    const calls = [1, 2].map((node) => asking.transport.guestCall(`127.0.0.${node}`, PORT, Buffer.from('who'), 1_000));
    clock.advance(100);
    await Promise.all(calls);
    expect([secret.hasProven('127.0.0.1', PORT), secret.hasProven('127.0.0.2', PORT)]).toEqual([true, false]);
  });
});

/** As `inner`, and keeps what is said on the connections that are dialled. */
function tapping(inner: MemoryNetwork, said: Buffer[]): Pick<MemoryNetwork, 'listen' | 'connect'> {
  return {
    listen: (host, port, onConnection) => inner.listen(host, port, onConnection),
    connect: (host, port): Connection => {
      const connection = inner.connect(host, port);
      const write = connection.write.bind(connection);
      connection.write = (bytes) => {
        said.push(Buffer.from(bytes));
        return write(bytes);
      };
      return connection;
    },
  };
}

/** How fast a server takes a crowd of new clients, as after a failover. */
import { join } from 'node:path';
import { RespConnection } from '#built/clients/redis/resp-connection';
import type { Endpoint } from '../load/client.ts';
import { dial } from '../load/dial.ts';
import { runLoad } from '../load/run.ts';
import { POINTS, type Point, planFor } from '../measure/points.ts';
import { ask } from '../servers/ask-redis.ts';
import { ONE_NODE, type Subject, startFolkmoot, startRedisPrimary } from '../speed/subjects.ts';
import type { LatencyRow } from './row.ts';

const WRITERS = POINTS.find(({ name }) => name === 'set-50-p16') as Point;
const KEYS = 200_000;
const CLIENTS = 1_000;
/** Below every server's backlog, beyond which the kernel makes a client wait for a second. */
const AT_ONCE = 250;
const WARMUP_MS = 3_000;
const WINDOW_MS = 5_000;

export const NEW_CONNECTIONS: LatencyRow = {
  name: 'new-connections',
  method:
    'Beside 50 clients that pipeline 16 SETs, 1,000 others connect and send PING, 250 at a time. They use the single-endpoint port of one node, with one process or two, or one Redis. A figure is how many are answered in a second, until all are or five seconds have passed.',
  async measure({ root, folder, scale }) {
    const figures: Record<string, number> = {};
    for (const hasTls of [false, true]) {
      const layout = { ...ONE_NODE, hasTls };
      const kind = hasTls ? 'with TLS' : 'plain';
      const redis = await startRedisPrimary(join(folder, `redis-${hasTls}`), layout);
      const ofRedis = await answeredPerSecond(redis, scale).finally(redis.kill);
      figures[`${kind}, Redis, a second`] = ofRedis;
      for (const processes of [1, 2]) {
        const setup = { root, folder: join(folder, `tree-${hasTls}-${processes}`), processes };
        const node = await startFolkmoot('tree', 'tree', setup, layout);
        const rate = await answeredPerSecond(node, scale).finally(node.kill);
        const title = `${kind}, ${processes === 1 ? 'one process' : 'two processes'}`;
        figures[`${title}, a second`] = rate;
        figures[`${title} / Redis`] = rate / ofRedis;
      }
    }
    return figures;
  },
};

async function answeredPerSecond(subject: Subject, scale: number): Promise<number> {
  const connections: RespConnection[] = [];
  const endpoint = subject.singleNodes[0] as Endpoint;
  let [begun_ms, ended_ms, answered] = [0, 0, 0];
  let failure: unknown;
  const connectMany = async (): Promise<void> => {
    while (connections.length < CLIENTS && ended_ms === 0) {
      const { socket, opened } = dial(endpoint);
      const connection = new RespConnection(endpoint.host, endpoint.port, { socket });
      connections.push(connection);
      await opened;
      await ask(connection, 'PING');
      if (ended_ms === 0 && ++answered === CLIENTS) ended_ms = performance.now();
    }
  };
  const onFailure = (error: unknown): void => {
    if (ended_ms === 0) failure ??= error;
  };
  const onWindow = (edge: 'begin' | 'end'): void => {
    if (edge === 'end') ended_ms ||= performance.now();
    else {
      begun_ms = performance.now();
      for (let count = 0; count < AT_ONCE; count++) connectMany().catch(onFailure);
    }
  };
  try {
    const times = { warmup_ms: WARMUP_MS * scale, window_ms: WINDOW_MS * scale, onWindow };
    const { errors, errorSamples } = await runLoad(await planFor(subject, WRITERS, KEYS), times);
    if (errors > 0) throw new Error(`errors: ${errorSamples}`);
    if (failure !== undefined) throw failure;
    return (1_000 * answered) / (ended_ms - begun_ms);
  } finally {
    for (const connection of connections) connection.close();
  }
}

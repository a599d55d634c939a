/** What a short connection costs the servers, with and without a login: `npm run bench -- logins`. */
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { RESULTS, saveComparison } from './comparison.ts';
import type { Endpoint } from './load/client.ts';
import { slotOfKey } from './load/slots.ts';
import { describeMachine, makeWorkFolder } from './measure/machine.ts';
import { cpuOf_ms } from './measure/processes.ts';
import { Flags } from './options.ts';
import { ask, connectRedis } from './servers/ask-redis.ts';
import { endServersWithThisProcess } from './servers/child.ts';
import { type Subject, startFolkmoot, startRedis } from './speed/subjects.ts';
import { ratiosOf } from './statistics.ts';

const ROOT = fileURLToPath(new URL('../..', import.meta.url));
const KEY = 'page';
const GET = ['GET', KEY];
/** PING shows what a second round trip costs by itself. */
const VISITS = { GET: [GET], 'PING, GET': [['PING'], GET], 'AUTH, GET': [['AUTH', 'app', 'a password'], GET] };

const flags = Flags.parse('One client connects, sends commands one after the other, and closes, again and again.', {
  visits: { default: '5000', help: 'of each kind in a round' },
  rounds: { default: '9', help: 'after one that warms up' },
  out: { default: RESULTS, help: 'where to write logins.json and logins.md' },
});
const settings = { visits: flags.number('visits'), rounds: flags.number('rounds') };
const folder = makeWorkFolder(ROOT, undefined);
const machine = describeMachine(ROOT, folder);
endServersWithThisProcess(() => rmSync(folder, { recursive: true, force: true, maxRetries: 5 }));

async function visit(node: Endpoint, commands: readonly string[][]): Promise<void> {
  const connection = connectRedis(node);
  for (const words of commands) await ask(connection, ...words);
  connection.close();
}

/** For each kind of visit, its microseconds in each round. */
async function measure(subject: Subject): Promise<number[][]> {
  const slot = slotOfKey(KEY);
  const range = (await subject.slots()).find(({ first, last }) => first <= slot && slot <= last);
  const node = subject.nodes[range?.node ?? 0] as Endpoint;
  const cpu_ms = (): number => subject.pids.reduce((sum, pid) => sum + cpuOf_ms(pid), 0);
  await visit(node, [['ACL', 'SETUSER', 'app', 'on', '>a password', '~*', '+@all']]);
  const kinds = Object.values(VISITS).map((commands) => ({ commands, rounds: [] as number[] }));
  for (let round = 0; round <= settings.rounds; round += 1) {
    for (const { commands, rounds } of kinds) {
      const before_ms = cpu_ms();
      for (let done = 0; done < settings.visits; done += 1) await visit(node, commands);
      if (round > 0) rounds.push((1_000 * (cpu_ms() - before_ms)) / settings.visits);
    }
  }
  await subject.kill();
  return kinds.map(({ rounds }) => rounds);
}

const ours = await measure(await startFolkmoot('tree', 'tree', { root: ROOT, folder: join(folder, 'tree') }));
const redis = await startRedis(join(folder, 'redis'));
const sides = [ours, await measure(redis)];
const rows = Object.keys(VISITS).flatMap((name, at) => {
  const cost = { name, title: `${name}: CPU, µs`, rounds: sides.map((side) => side[at] ?? []) };
  const title = `${name} / GET`;
  const ratio = { name: title, title, rounds: sides.map((side) => ratiosOf(side[at] ?? [], side[0] ?? [])) };
  return at === 0 ? [cost] : [cost, ratio];
});
saveComparison(flags.text('out'), 'logins', { machine, settings, sides: ['tree', redis.name], rows });
process.exit();

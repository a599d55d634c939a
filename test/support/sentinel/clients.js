// Usage: clients.js ioredis|node-redis PASSWORD HOST:PORT... Writes through Sentinel as "admin", and prints a line for each write.
import { setTimeout as sleep } from 'node:timers/promises';
import { Redis } from 'ioredis';
import { createSentinel } from 'redis';

const [library, password, ...addresses] = process.argv.slice(2);
const sentinels = addresses.map((address) => ({ host: address.split(':')[0], port: Number(address.split(':')[1]) }));
const login = { username: 'admin', password };
const name = 'mymaster';

const client =
  library === 'ioredis'
    ? new Redis({ name, sentinels, ...login, sentinelUsername: 'admin', sentinelPassword: password })
    : createSentinel({ name, sentinelRootNodes: sentinels, nodeClientOptions: login, sentinelClientOptions: login });
client.on('error', () => undefined);
if (library !== 'ioredis') await client.connect();
for (;;) {
  await client.incr(library).then(
    (count) => process.stdout.write(`${count}\n`),
    (error) => process.stderr.write(`${error}\n`),
  );
  await sleep(20);
}

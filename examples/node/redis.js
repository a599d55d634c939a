import { Cluster } from 'ioredis';

const [host, port] = (process.argv[2] ?? '127.0.0.1:6379').split(':');
const redis = new Cluster([{ host, port: Number(port) }]);

await redis.set('city:node', 'Oulu');
console.log(await redis.get('city:node'));
redis.disconnect();

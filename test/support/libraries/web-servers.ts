/** What web servers keep in Redis: sessions, locks, rate limits, and broadcasts between their sockets. */
import { once } from 'node:events';
import { createServer, type Server as HttpServer } from 'node:http';
import { createRequire } from 'node:module';
import type { AddressInfo } from 'node:net';
import { createAdapter, createShardedAdapter } from '@socket.io/redis-adapter';
import { createAdapter as createStreamsAdapter } from '@socket.io/redis-streams-adapter';
import { RedisStore } from 'connect-redis';
import type { Redis } from 'ioredis';
import { RateLimiterRedis } from 'rate-limiter-flexible';
import { createClient } from 'redis';
import { Server, type ServerOptions } from 'socket.io';
import { io } from 'socket.io-client';
import { expect, vi } from 'vitest';
import { PATIENCE, type Scenario, type Site } from './scenario.ts';

/** For the two packages that export no types. */
const require = createRequire(import.meta.url);
const session = require('express-session');
const { default: Redlock } = require('redlock');

async function listen(server: HttpServer): Promise<string> {
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

/** A step that failed may have counted or not. */
function expectCounted(count: number | undefined, { done, failed }: { done: number; failed: number }): void {
  expect(count).toBeGreaterThanOrEqual(done);
  expect(count).toBeLessThanOrEqual(done + failed);
}

export const sessions: Scenario = {
  name: 'connect-redis keeps a session, with every change that was saved',
  async begin(site) {
    const client = await createClient({ url: site.url() })
      .on('error', () => undefined)
      .connect();
    site.onClose(() => client.destroy());
    const middleware = session({
      store: new RedisStore({ client }),
      secret: 'test',
      resave: false,
      saveUninitialized: false,
    });
    const server = createServer((request, response) =>
      middleware(request, response, (failure: unknown) => {
        const answer = (error: unknown, text = '') =>
          response.headersSent || response.writeHead(error ? 500 : 200).end(text);
        if (failure) return answer(failure);
        const state = Reflect.get(request, 'session');
        state.views = (state.views ?? 0) + 1;
        return state.save((error: unknown) => answer(error, String(state.views)));
      }),
    );
    const url = await listen(server);
    site.onClose(() => server.close());
    let [cookie, views] = ['', 0];
    const finish = await site.repeat(async () => {
      const response = await fetch(url, { headers: { cookie } });
      const text = await response.text();
      expect(response.status).toBe(200);
      cookie ||= response.headers.get('set-cookie')?.split(';')[0] ?? '';
      views = Number(text);
    });
    return () => finish().then((steps) => expectCounted(views, steps));
  },
};

export const rateLimiter: Scenario = {
  name: 'rate-limiter-flexible counts every request once',
  async begin(site) {
    const points = 1_000_000;
    const limiter = new RateLimiterRedis({ storeClient: site.connect(), points, duration: 3_600 });
    const finish = await site.repeat(() => limiter.consume('user'));
    return async () => {
      const steps = await finish();
      expectCounted((await limiter.get('user'))?.consumedPoints, steps);
      await expect(limiter.consume('user', points)).rejects.toMatchObject({ remainingPoints: 0 });
    };
  },
};

export const redlock: Scenario = {
  name: 'redlock: a lock stays with its holder until it is released',
  async begin(site) {
    const hour_ms = 3_600_000;
    const [holder, rival] = [site.connect(0), site.connect(1)].map((redis) => new Redlock([redis], { retryCount: 0 }));
    let lock = await holder.acquire(['lock'], hour_ms);
    let stolen = 0;
    const finish = await site.repeat(async () => {
      await rival.acquire(['lock'], hour_ms).then(
        () => stolen++,
        () => undefined,
      );
      lock = await lock.extend(hour_ms);
    });
    return async () => {
      await finish();
      expect(stolen).toBe(0);
      await lock.release();
      await rival.acquire(['lock'], hour_ms);
    };
  },
};

type Adapter = (connect: () => Redis) => ServerOptions['adapter'];

async function startSocketServer(site: Site, survivor: 0 | 1, adapter: Adapter) {
  const clients: Redis[] = [];
  const connect = () => clients[clients.push(site.connect(survivor)) - 1] as Redis;
  const http = createServer();
  const server = new Server(http, { adapter: adapter(connect) });
  site.onClose(async () => {
    await server.close();
    // An adapter unsubscribes without waiting, and would be left with a rejection if its connection closed first.
    await Promise.allSettled(clients.map((client) => client.ping()));
  });
  return { server, url: await listen(http) };
}

function broadcasting(name: string, adapter: Adapter): Scenario {
  return {
    name: `socket.io's ${name} adapter carries broadcasts between two servers, once and in order`,
    async begin(site) {
      const [sender, receiver] = [await startSocketServer(site, 0, adapter), await startSocketServer(site, 1, adapter)];
      let isReached = false;
      const received: number[] = [];
      const socket = io(receiver.url, { transports: ['websocket'] });
      site.onClose(() => socket.close());
      socket
        .on('number', (number) => received.push(number))
        .on('hello', () => {
          isReached = true;
        });
      await vi.waitUntil(() => sender.server.emit('hello') && isReached, PATIENCE);
      const broadcastUpTo = async (count: number) => {
        for (let number = received.length; number < count; number += 1) sender.server.emit('number', number);
        await vi.waitFor(() => expect(received).toEqual([...Array(count).keys()]), PATIENCE);
      };
      await broadcastUpTo(20);
      return () => broadcastUpTo(40);
    },
  };
}

export const socketIo = [
  broadcasting('pub/sub', (connect) => createAdapter(connect(), connect())),
  broadcasting('sharded', (connect) => createShardedAdapter(connect(), connect(), { channelPrefix: 'sharded' })),
  broadcasting('streams', (connect) => createStreamsAdapter(connect(), { channelPrefix: 'streams' })),
];

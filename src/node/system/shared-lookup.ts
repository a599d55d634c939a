/**
 * Looks names up, for listeners and connections, whose addresses the heartbeats then take: anew for each, but one question at a time for each name. The system answers in one of the few threads that
 * also write the log to the disk, and takes seconds for a name that nobody answers for, such as that of a container that has been
 * stopped; its peers ask several times a second.
 */
import { type LookupAddress, lookup } from 'node:dns';
import { isIP, type LookupFunction } from 'node:net';

type Callback = Parameters<LookupFunction>[2];

export function shareLookups(ask: LookupFunction): LookupFunction {
  const waiting = new Map<string, Callback[]>();
  return (name, options, callback) => {
    const key = `${name} ${JSON.stringify(options)}`;
    const others = waiting.get(key);
    if (others !== undefined) {
      others.push(callback);
      return;
    }
    const callbacks = [callback];
    waiting.set(key, callbacks);
    ask(name, options, (...answer) => {
      waiting.delete(key);
      for (const tell of callbacks) tell(...answer);
    });
  };
}

export const sharedLookup = shareLookups((name, options, callback) =>
  lookup(name, { ...options, all: true }, (error, all) => {
    if (error !== null) return callback(error, []);
    const [{ address, family }] = all as [LookupAddress];
    return options.all ? callback(null, all) : callback(null, address, family);
  }),
);

/** In the system's order, of which a server that listens on the name takes the first. Empty when it does not resolve. */
export function addressesOf(name: string): Promise<readonly LookupAddress[]> {
  return new Promise((resolve) => sharedLookup(name, { all: true }, (_error, all) => resolve(all as LookupAddress[])));
}

/** Where a node of that name listens, if it was started like this one, with `listenHost`. Null when the name does not resolve. */
export async function addressOfName(name: string, listenHost: string): Promise<string | null> {
  const all = await addressesOf(name);
  const alike = all.find(({ family }) => family === (listenHost === '::' ? 0 : isIP(listenHost)));
  return (alike ?? all[0])?.address ?? null;
}

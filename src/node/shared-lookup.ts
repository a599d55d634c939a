/**
 * Looks names up for connections: anew for each, but one question at a time for each name. The system answers in one of the few threads that
 * also write the log to the disk, and takes seconds for a name that nobody answers for, such as that of a container that has been
 * stopped; its peers ask several times a second.
 */
import { lookup } from 'node:dns';
import type { LookupFunction } from 'node:net';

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

export const sharedLookup = shareLookups(lookup as LookupFunction);

/** The first address, as a server that listens on the name takes it; null when there is none. */
export function addressOfName(name: string): Promise<string | null> {
  return new Promise((resolve) => sharedLookup(name, {}, (error, address) => resolve(error ? null : String(address))));
}

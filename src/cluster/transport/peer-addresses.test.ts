import { describe, expect, it } from 'vitest';
import { decodeAddress, encodeAddress, PeerAddresses } from './peer-addresses.ts';

const OLD = { host: '10.0.0.1', port: 7071 };
const NEW = { host: '10.0.0.2', port: 7071 };

describe('The places of a peer', () => {
  it('are tried in turn, until the peer answers at one', () => {
    const places = new PeerAddresses(OLD.host, OLD.port);
    expect(places.add(NEW.host, NEW.port)).toBe(true);
    expect(places.add(NEW.host, NEW.port)).toBe(false);
    const tried: string[] = [];
    for (let n = 0; n < 4; n++) {
      tried.push(places.current.host);
      places.failed();
    }
    expect(tried).toEqual([OLD.host, NEW.host, OLD.host, NEW.host]);
    places.failed();
    places.answered();
    places.failed();
    expect(places.current).toMatchObject(OLD);
    expect(places.best).toMatchObject(NEW);
  });

  it('stand for the address at which the peer was reached, where they are names', () => {
    const places = new PeerAddresses('db-1', 7071);
    expect(places.numeric).toEqual({ host: 'db-1', port: 7071 });
    places.answered('10.0.0.5');
    expect(places.numeric).toEqual({ host: '10.0.0.5', port: 7071 });
    expect(places.best).toMatchObject({ host: 'db-1' });
    places.answered('::1');
    expect(places.numeric).toEqual({ host: '::1', port: 7071 });
  });

  it('are few, and the one that is preferred is among them', () => {
    const places = new PeerAddresses(OLD.host, OLD.port);
    for (let n = 10; n < 30; n++) places.add(`10.0.0.${n}`, 7071);
    places.prefer(NEW);
    expect(places.current).toMatchObject(NEW);
    const seen = new Set<string>();
    for (let n = 0; n < 30; n++) {
      seen.add(places.current.host);
      places.failed();
    }
    expect(seen.size).toBe(4);
  });

  it('come from the peer as it says them, or not at all', () => {
    expect(decodeAddress(encodeAddress(NEW))).toEqual(NEW);
    expect(decodeAddress(encodeAddress(undefined))).toBeNull();
    const wrong = ['x', '{}', 'null', '{"host":"","port":1}', '{"host":"a","port":0}', '{"host":"a","port":"1"}'];
    for (const text of wrong) expect(decodeAddress(Buffer.from(text))).toBeNull();
    expect(decodeAddress(Buffer.from(JSON.stringify({ host: 'a'.repeat(300), port: 1 })))).toBeNull();
  });
});

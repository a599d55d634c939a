/** Three doors for each test, whose default user may do everything, and connections of users with given rules. */
import { afterEach, beforeEach, expect } from 'vitest';
import { startDoors, type TestDoors } from '../door.test-support.ts';
import { type Decoded, decode, type RawClient } from '../raw-client.test-support.ts';

export class UserRig {
  doors!: TestDoors;
  root!: RawClient;

  constructor() {
    beforeEach(async () => {
      this.doors = await startDoors(3);
      this.root = await this.doors.single();
      await expect.poll(() => this.root.line('PING')).toBe('PONG');
    });
    afterEach(() => this.doors.stop());
  }

  /** Gives the user `u` these rules, beside those that it has. */
  async setUser(rules: string): Promise<void> {
    expect(await this.root.line(`ACL SETUSER u on nopass ${rules}`)).toBe('OK');
  }

  /** A connection of `u`, in RESP3 so that it can listen and still send commands. */
  async connect(database = 0, node = 2): Promise<RawClient> {
    const client = await this.doors.single(node);
    expect(await client.line('HELLO 3 AUTH u any')).toContain('proto');
    if (database !== 0) expect(await client.line(`SELECT ${database}`)).toBe('OK');
    return client;
  }

  /** Sets the keys, in their order, and leaves `root` in that database. */
  async write(database: number, ...keys: readonly string[]): Promise<void> {
    await this.root.line(`SELECT ${database}`);
    for (const key of keys) expect(await this.root.call('SET', key, 'v')).toBe('OK');
  }
}

/** The words of all that the client is sent, up to the message that has `last` in it. */
export async function heardUntil(client: RawClient, last: string): Promise<string> {
  const words = (value: Decoded): string => (Array.isArray(value) ? value.map(words).join(' ') : String(value));
  const heard: string[] = [];
  while (!heard.at(-1)?.includes(last)) heard.push(words(decode(await client.next())));
  return heard.join('\n');
}

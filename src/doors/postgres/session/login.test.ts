/** Log-ins that stop before their proof, as no driver does; no server is needed that far. */
import { createHmac, pbkdf2Sync } from 'node:crypto';
import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { silentLogger } from '../../../base/log.ts';
import { AccessControl } from '../../../cluster/access/access-control.ts';
import { ACCESS_SECTION, putInitialAccess } from '../../../cluster/access/access-records.ts';
import { DecoySecret } from '../../../cluster/access/decoy-secret.ts';
import { superuserAccess } from '../../../cluster/access/first-users.ts';
import { makeVerifier, SCRAM_ITERATIONS, verifierText } from '../../../cluster/access/scram.ts';
import { changeUser } from '../../../cluster/access/users.ts';
import { MemoryCatalog } from '../../../cluster/catalog/memory-catalog.test-support.ts';
import { ManualClock } from '../../../cluster/transport/world.test-support.ts';
import type { PostgresDoor } from '../door.ts';
import { startGateway } from '../gateway.test-support.ts';
import { Client } from '../protocol/codes.ts';
import { message, startup } from '../protocol/messages.ts';
import type { PostgresServers } from '../servers.ts';
import { decoyVerifier } from './scram.ts';

const NO_SERVERS: PostgresServers = {
  view: () => ({ availability: 'unavailable', reason: 'none', epoch: 1, primary: 0, upcoming: 0, servers: [] }),
  watch: () => () => undefined,
  connect: () => expect.unreachable(),
};
let catalog: MemoryCatalog;
let clock: ManualClock;
let door: PostgresDoor;

beforeEach(async () => {
  catalog = new MemoryCatalog();
  const first = superuserAccess('anna', await makeVerifier('right'));
  catalog.serve(ACCESS_SECTION, (_request, records) => putInitialAccess(records, first));
  await catalog.change(ACCESS_SECTION, null);
  clock = new ManualClock();
  const access = new AccessControl({ catalog, clock, logger: silentLogger });
  door = await startGateway(NO_SERVERS, { access, clients_max: 20 });
});
afterEach(() => door.stop());

async function ask(socket: Socket, bytes: Buffer): Promise<string> {
  socket.write(bytes);
  const [answer] = (await once(socket, 'data')) as [Buffer];
  return answer.toString('latin1');
}

/** RFC 5802, section 3. */
async function begin(
  user: string,
): Promise<{ socket: Socket; salt: string; prove(password: string): Promise<string> }> {
  const socket = connect(door.port, '127.0.0.1').on('error', () => undefined);
  expect(await ask(socket, startup({ user }))).toContain('SCRAM-SHA-256');
  const first = 'n=,r=0123456789abcdef';
  const head = Buffer.from(`SCRAM-SHA-256\0\0\0\0${String.fromCharCode(3 + first.length)}n,,${first}`);
  const challenge = (await ask(socket, message(Client.password, head))).slice(9);
  const [nonce, salt = ''] = challenge.split(',').map((field) => field.slice(2));
  const prove = async (password: string): Promise<string> => {
    const saltBytes = Buffer.from(salt, 'base64');
    const storedKey = Buffer.from(
      (await makeVerifier(password, { salt, iterations: SCRAM_ITERATIONS })).storedKey,
      'base64',
    );
    const salted = pbkdf2Sync(password, saltBytes, SCRAM_ITERATIONS, 32, 'sha256');
    const last = `c=biws,r=${nonce}`;
    const signature = createHmac('sha256', storedKey).update(`${first},${challenge},${last}`).digest();
    const key = createHmac('sha256', salted).update('Client Key').digest();
    const proof = Buffer.from(key.map((byte, at) => byte ^ signature.readUInt8(at))).toString('base64');
    return ask(socket, message(Client.password, Buffer.from(`${last},p=${proof}`)));
  };
  return { socket, salt, prove };
}

test('a password that was changed during the log-in opens nothing', async () => {
  const { prove } = await begin('anna');
  await changeUser(door.access, { do: 'passwd', name: 'anna', verifier: verifierText(await makeVerifier('new')) });
  expect(await prove('right')).toContain('28P01');
});

test('a password whose overlap has ended opens nothing, and is no guess', async () => {
  const { access } = door;
  const begun = await begin('anna');
  const verifier = verifierText(await makeVerifier('new', access.roles.get('anna')?.passwords[0]));
  await changeUser(access, { do: 'overlap', name: 'anna', verifier });
  await changeUser(access, { do: 'end-overlap', name: 'anna' });
  expect(await begun.prove('right')).toContain('28P01');
  // The clock stands still, so the eleventh guess would wait for ever.
  for (let count = 0; count < 15; count += 1) expect(await (await begin('anna')).prove('right')).toContain('28P01');
  expect(access.throttle.isOpen('anna', '127.0.0.1')).toBe(true);
});

test('guesses that begin at once are counted as those in a row are, and the rest wait for their turns', async () => {
  const wait = vi.spyOn(door.access.throttle, 'wait');
  const logins = await Promise.all(Array.from({ length: 15 }, () => begin('anna')));
  const answers = logins.map(({ prove }, index) => prove(`guess ${index}`));
  await expect.poll(() => wait.mock.calls.length).toBe(5);
  for (let looked = 10; looked < 15; looked += 1) {
    expect(door.statistics.loginsFailed).toBe(looked);
    clock.advance(1_000);
  }
  for (const answer of answers) expect(await answer).toContain('28P01');
});

test('a client that hangs up leaves the line, and one that sends on and on is refused', async () => {
  const wait = vi.spyOn(door.access.throttle, 'wait');
  for (let count = 0; count < 10; count += 1) door.access.noteFailure('anna', '127.0.0.1');
  const [leaving, sending] = [await begin('anna'), await begin('anna')];
  void leaving.prove('right');
  const answer = sending.prove('right');
  await expect.poll(() => wait.mock.calls.length).toBe(2);
  leaving.socket.destroy();
  sending.socket.write(Buffer.alloc(20_000));
  expect(await answer).toContain('08P01');
  await expect.poll(() => clock.planned).toBe(0);
});

test('a name that nobody has gets the same salt from every node', async () => {
  const ofOtherNode = new DecoySecret(catalog);
  await ofOtherNode.agree();
  expect((await begin('ghost')).salt).toBe(decoyVerifier(ofOtherNode.bytes(), 'ghost', SCRAM_ITERATIONS).salt);
});

test('log-ins that are never finished make way for new ones', async () => {
  for (let count = 0; count < 50; count += 1) await begin('anna');
});

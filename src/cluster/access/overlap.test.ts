import { beforeEach, expect, test } from 'vitest';
import { silentLogger } from '../../base/log.ts';
import { MemoryCatalog } from '../catalog/memory-catalog.test-support.ts';
import { ManualClock } from '../transport/world.test-support.ts';
import { AccessControl } from './access-control.ts';
import { saltingOf, scramPasswordsOf, withOverlap, withoutOverlap } from './overlap.ts';
import { hashesOf, hashOfPassword, withPasswords } from './password-hashes.ts';
import type { Role } from './role.ts';
import { isPasswordOf, makeVerifier, md5Verifier, verifierText } from './scram.ts';
import { issueToken, roleOfToken } from './session-tokens.ts';
import { changeUser } from './users.ts';

let access: AccessControl;
let obstacle: string | null;

beforeEach(async () => {
  obstacle = null;
  const parts = { catalog: new MemoryCatalog(), clock: new ManualClock(), logger: silentLogger };
  access = new AccessControl({ ...parts, overlapObstacle: () => obstacle });
  // As a client of SQL may bring it: with other iterations, and bits left over in the last letter of the salt.
  const verifier = verifierText(await makeVerifier('old', { salt: 'c2FsdB==', iterations: 5_000 }));
  await changeUser(access, { do: 'add', name: 'app', verifier, superuser: false });
});

const app = () => access.roles.get('app') as Role;
const endOverlap = () => changeUser(access, { do: 'end-overlap', name: 'app' });

async function overlap(password: string): Promise<void> {
  const verifier = verifierText(await makeVerifier(password, saltingOf(app())));
  await changeUser(access, { do: 'overlap', name: 'app', verifier });
}

async function rightInScram(): Promise<string[]> {
  const right: string[] = [];
  for (const verifier of scramPasswordsOf(app()))
    for (const password of ['old', 'new', 'third']) if (await isPasswordOf(verifier, password)) right.push(password);
  return right;
}

test('an overlap may be asked for twice, and takes no third password', async () => {
  await overlap('new');
  await overlap('new');
  await expect(overlap('third')).rejects.toThrow('has 2 passwords already');
  expect(await rightInScram()).toEqual(['old', 'new']);
  await endOverlap();
  expect(await rightInScram()).toEqual(['new']);
});

test('a change is called off by making the old password the newest', async () => {
  await overlap('new');
  await overlap('old');
  await endOverlap();
  expect(await rightInScram()).toEqual(['old']);
});

test('no overlap begins while a node would refuse the old password', async () => {
  obstacle = 'not yet';
  await expect(overlap('new')).rejects.toMatchObject({ code: 'WRONG_VERSION' });
});

test('passwords with different salts, as 0.6 has stored them, do not overlap in SCRAM', async () => {
  const newest = await makeVerifier('new');
  expect(scramPasswordsOf({ ...app(), passwords: [...app().passwords, newest] })).toEqual([newest]);
});

test('an MD5 hash overlaps nothing, and SHA-256 hashes are not ended by chance', async () => {
  const verifier = await makeVerifier('new');
  const md5 = md5Verifier({ hash: `md5${'0'.repeat(32)}`, user: 'app' });
  expect(() => withOverlap({ ...app(), passwords: [md5] }, verifier)).toThrow('MD5');
  const hashed = withOverlap(withPasswords(app(), [], [hashOfPassword('old')]), verifier);
  expect(hashesOf(hashed)).toHaveLength(1);
  expect(() => withoutOverlap(hashed)).toThrow('SHA-256');
});

test('a session token outlasts the beginning of an overlap, and none outlasts the old password', async () => {
  const signer = { clusterId: 'c', secret: 'secret' };
  const tokens = [issueToken(signer, app(), 0)];
  const users = () => tokens.map((token) => roleOfToken(signer, access, token, 1)?.name);
  await overlap('new');
  tokens.push(issueToken(signer, app(), 0));
  expect(users()).toEqual(['app', 'app']);
  await endOverlap();
  expect(users()).toEqual([undefined, undefined]);
});

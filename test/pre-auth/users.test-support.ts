/** The users of a cluster in which everybody has to say who they are, and a clock that can be moved. */
import { silentLogger } from '../../src/base/log.ts';
import { TestClock } from '../../src/base/test-clock.test-support.ts';
import { AccessControl } from '../../src/cluster/access/access-control.ts';
import { ACCESS_SECTION, exchangeRoles, putInitialAccess } from '../../src/cluster/access/access-records.ts';
import { hashOfPassword, withPasswords } from '../../src/cluster/access/password-hashes.ts';
import { newRole, type Role } from '../../src/cluster/access/role.ts';
import { makeVerifier } from '../../src/cluster/access/scram.ts';
import { MemoryCatalog } from '../../src/cluster/catalog/memory-catalog.test-support.ts';

/** Strangers guess wrong passwords; a later time forgives them, so that the next guess is looked at again. */
export class LeapingClock extends TestClock {
  #leapt_ms = 0;

  leap(by_ms: number): void {
    this.#leapt_ms += by_ms;
  }

  override monotonic_ms(): number {
    return super.monotonic_ms() + this.#leapt_ms;
  }
}

/** A node that starts hears late who its users are. */
export class LateCatalog extends MemoryCatalog {
  isCurrent = true;

  override async catchUp(): Promise<boolean> {
    return this.isCurrent;
  }
}

export interface TestUsers {
  readonly clock: LeapingClock;
  readonly catalog: LateCatalog;
  readonly access: AccessControl;
}

/** `admin` is a superuser; nobody knows the password. */
export async function withUsers(password: string, others: readonly Role[] = []): Promise<TestUsers> {
  const clock = new LeapingClock();
  const catalog = new LateCatalog();
  const access = new AccessControl({ catalog, clock, logger: silentLogger });
  const role = newRole('admin', { superuser: true, login: true });
  // The hash is found at once, for tests that log in often.
  const admin = withPasswords(role, [await makeVerifier(password)], [hashOfPassword(password)]);
  catalog.serve(ACCESS_SECTION, (_request, records) =>
    putInitialAccess(records, { authentication: true, roles: [admin, ...others] }),
  );
  await catalog.change(ACCESS_SECTION, null);
  catalog.serve(ACCESS_SECTION, exchangeRoles);
  return { clock, catalog, access };
}

import { expect, test, vi } from 'vitest';
import type { AdminSource } from './admin-source.ts';
import type { RouteRequest } from './route.ts';
import { USER_ROUTES } from './user-routes.ts';

test('a new user with a password and a certificate does not become one who needs no password', async () => {
  const changeUser = vi.fn();
  const body = { do: 'add', name: 'app', password: 'secret', certificate: true };
  const route = USER_ROUTES.find(({ method }) => method === 'POST');
  const answer = route?.answer({ changeUser } as unknown as AdminSource, { body } as unknown as RouteRequest);
  await expect(answer).rejects.toThrow('"both"');
  expect(changeUser).not.toHaveBeenCalled();
});

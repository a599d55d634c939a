import { expect, test } from 'vitest';
import { CatalogUnavailable } from '../catalog/catalog.ts';
import { StandbyService } from './standby-service.ts';

test('a standby discards nothing while a node could miss that, and says why', async () => {
  const handlers = new Map<string, (args: unknown) => Promise<unknown>>();
  const requests = { serve: (name: string, _shape: unknown, handler: never) => handlers.set(name, handler) };
  const catalog = {
    watch: () => undefined,
    checkEnforceable: () => Promise.reject(new CatalogUnavailable('node-2 cannot be reached')),
  };
  new StandbyService(requests as never, catalog as never, {} as never, () => undefined);
  const begin = { type: 'begin', steps: 1, step: { isCopy: true, tablets: [{ slotFirst: 0, slotLast: 16_383 }] } };
  await expect(handlers.get('standby-change')?.(begin)).rejects.toMatchObject({
    code: 'UNAVAILABLE',
    message: expect.stringContaining('node-2 cannot be reached'),
  });
});

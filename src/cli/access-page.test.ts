import { expect, test } from 'vitest';
import { accessPage } from './access-page.ts';

test('docs/reference/permissions.md says what the tables of the doors say', async () => {
  await expect(accessPage()).toMatchFileSnapshot('../../docs/reference/permissions.md');
});

import { expect, test } from 'vitest';
import { configurationPage } from './configuration-page.ts';

test('docs/reference/configuration.md says what the option table says', async () => {
  await expect(configurationPage()).toMatchFileSnapshot('../../docs/reference/configuration.md');
});

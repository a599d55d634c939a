import { expect, test } from 'vitest';
import { bytesOf } from '../../redis-text.ts';
import { argumentsOf } from './terminal-command.ts';

test('text is passed as it is, and other bytes in the quotes of redis-cli', () => {
  expect(argumentsOf(['UNLINK', bytesOf('työ \\xff')])).toEqual(['UNLINK', 'työ \\xff']);
  expect(argumentsOf(['UNLINK', 'a"\xff\\'])).toEqual(['--quoted-input', '"UNLINK"', '"a\\x22\\xff\\x5c"']);
});

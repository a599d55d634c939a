/** What is done to a Redis key as a whole. */
import type { Action } from '../../actions.ts';
import { ApiError } from '../../api.ts';
import { shellLine } from '../../format.ts';
import { textOf } from '../../redis-text.ts';
import { query } from './queries.ts';

async function send(database: string, words: readonly string[]): Promise<unknown> {
  return ((await query('redis', { database, words, write: true })) as { value: unknown }).value;
}

/** The cluster port has database 0 only. */
function commandOf(database: string, words: readonly string[]): string {
  return shellLine('redis-cli', ...(database === '0' ? ['-c'] : ['-p', 6380, '-n', database]), ...words.map(textOf));
}

export function changeExpiry(database: string, key: string, life_ms: number, changed: () => void): Action {
  const wordsFor = (seconds = ''): string[] => (seconds === '' ? ['PERSIST', key] : ['EXPIRE', key, seconds]);
  const initial = life_ms < 0 ? '' : String(Math.ceil(life_ms / 1_000));
  return {
    title: 'Change the expiry',
    effect: 'The key is deleted when this time has passed. Leave the field empty to keep it for ever.',
    fields: [{ name: 'seconds', label: 'Seconds from now', initial, isOptional: true }],
    command: ({ seconds }) => commandOf(database, wordsFor(seconds)),
    button: {
      verb: 'Change',
      async run({ seconds = '' }) {
        // With 0 or less, EXPIRE would delete the key without a confirmation.
        if (!/^([1-9]\d*)?$/.test(seconds)) throw new ApiError('BAD_REQUEST', 'the time is not a whole number above 0');
        const isChanged = (await send(database, wordsFor(seconds))) === 1;
        changed();
        return isChanged ? 'The expiry is changed.' : 'Nothing was changed: the key is gone, or had no expiry.';
      },
    },
  };
}

export function deleteKey(database: string, key: string, deleted: () => void): Action {
  const words = ['UNLINK', key];
  return {
    title: 'Delete the key',
    effect: 'It comes back only from a backup.',
    confirmation: 'delete',
    command: () => commandOf(database, words),
    button: {
      verb: 'Delete',
      async run() {
        await send(database, words);
        deleted();
        return 'The key is deleted.';
      },
    },
  };
}

/** What is done to a Redis key in a dialog, apart from editing a value. */

import type { Query } from '../../../src/admin/console-api.ts';
import type { Action, Values } from '../../actions.ts';
import { ApiError } from '../../api.ts';
import type { Cluster } from '../../cluster.ts';
import { bytesOf } from '../../redis-text.ts';
import { query, redis } from './queries.ts';
import { type RedisType, TYPES, typeTitle } from './redis-types.ts';
import { terminalCommand } from './terminal-command.ts';

/** Far longer than a command of the console may take. */
const SAFE_LIFE_MS = 60_000;

interface Place {
  readonly cluster: Cluster;
  readonly database: string;
}

async function send(
  database: string,
  words: readonly string[],
  condition: Pick<Query, 'ifUnchanged'> = {},
): Promise<unknown> {
  return ((await query('redis', { database, words, write: true, ...condition })) as { value: unknown }).value;
}

/** What `read` gives, and the condition under which a write runs only while it gives the same. */
async function readForWrite(database: string, key: string, read: readonly string[]) {
  const found = await query('redis', { database, words: read, withDigest: true });
  const { value, digest } = found as { value: unknown; digest: string };
  return { value, ifUnchanged: { key, read, digest } };
}

function additionOf({ add }: RedisType, key: string, typed: Values): readonly string[] {
  return add.words(key, Object.fromEntries(Object.entries(typed).map(([name, text]) => [name, bytesOf(text)])));
}

export function addKey({ cluster, database }: Place, added: (key: string) => void): Action {
  const typeOf = ({ type = '' }: Values): RedisType => TYPES[type] as RedisType;
  const keyOf = ({ key = '' }: Values): string => bytesOf(key);
  const wordsFor = (values: Values): readonly string[] => additionOf(typeOf(values), keyOf(values), values);
  return {
    title: 'Add a key',
    effect: 'The new key does not expire. A key that exists is left as it is.',
    fields: [
      { name: 'key', label: 'Key' },
      { name: 'type', label: 'Type', choices: Object.keys(TYPES).map((name) => [name, typeTitle(name)]) },
    ],
    moreFields: (values) => typeOf(values).add.fields,
    command: (values) => terminalCommand(cluster, database, wordsFor(values)),
    button: {
      verb: 'Add',
      async run(values) {
        const key = keyOf(values);
        const { value, ifUnchanged } = await readForWrite(database, key, ['EXISTS', key]);
        if (value !== 0) throw new ApiError('CONFLICT', 'the key exists already, and nothing was written');
        await send(database, wordsFor(values), { ifUnchanged });
        added(key);
        return 'The key is added.';
      },
    },
  };
}

/** The key's PTTL, which is -1 if it does not expire. */
async function lifeOf(database: string, key: string): Promise<number> {
  const life_ms = Number(await redis(database, 'PTTL', key));
  if (life_ms === -2) throw goneError();
  return life_ms;
}

function goneError(): ApiError {
  return new ApiError('NOT_FOUND', 'the key is gone', 'Nothing was written.');
}

/**
 * Adding to a key that has expired would make a new one without an expiry. Only a key that may expire meanwhile is watched,
 * since a transaction needs further rights and keeps failing on a busy key.
 */
async function sendToExisting(database: string, key: string, words: readonly string[]): Promise<unknown> {
  const life_ms = await lifeOf(database, key);
  if (life_ms < 0 || life_ms > SAFE_LIFE_MS) return send(database, words);
  const { value, ifUnchanged } = await readForWrite(database, key, ['TYPE', key]);
  if (value === 'none') throw goneError();
  return send(database, words, { ifUnchanged });
}

export function addPart({ cluster, database }: Place, key: string, type: RedisType, added: () => void): Action {
  return {
    title: `Add ${type.noun}`,
    effect: 'The key keeps its expiry, and all that it holds.',
    fields: type.add.fields,
    command: (values) => terminalCommand(cluster, database, additionOf(type, key, values)),
    button: {
      verb: 'Add',
      async run(values) {
        if ((await sendToExisting(database, key, additionOf(type, key, values))) === 0) {
          throw new ApiError('CONFLICT', `the ${type.noun} exists already, and nothing was written`);
        }
        added();
        return `The ${type.noun} is added.`;
      },
    },
  };
}

export function changeExpiry({ cluster, database }: Place, key: string, life_ms: number, changed: () => void): Action {
  const wordsFor = (seconds = ''): string[] => (seconds === '' ? ['PERSIST', key] : ['EXPIRE', key, seconds]);
  const initial = life_ms < 0 ? '' : String(Math.ceil(life_ms / 1_000));
  return {
    title: 'Change the expiry',
    effect: 'The key is deleted when this time has passed. Leave the field empty to keep it for ever.',
    fields: [{ name: 'seconds', label: 'Seconds from now', initial, isOptional: true }],
    command: ({ seconds }) => (seconds === initial ? '' : terminalCommand(cluster, database, wordsFor(seconds))),
    button: {
      verb: 'Change',
      async run({ seconds = '' }) {
        // The figure has aged since it was read, so setting it again would lengthen the key's life.
        if (seconds === initial) return 'The expiry is left as it was.';
        // With 0 or less, EXPIRE would delete the key without a confirmation.
        if (!/^([1-9]\d*)?$/.test(seconds)) throw new ApiError('BAD_REQUEST', 'the time is not a whole number above 0');
        const isChanged = (await send(database, wordsFor(seconds))) === 1;
        changed();
        return isChanged ? 'The expiry is changed.' : 'Nothing was changed: the key is gone, or had no expiry.';
      },
    },
  };
}

export function deleteKey({ cluster, database }: Place, key: string, deleted: () => void): Action {
  const words = ['UNLINK', key];
  return {
    title: 'Delete the key',
    effect: 'It comes back only from a backup.',
    confirmation: 'delete',
    command: () => terminalCommand(cluster, database, words),
    button: {
      verb: 'Delete',
      async run() {
        const isDeleted = (await send(database, words)) === 1;
        deleted();
        return isDeleted ? 'The key is deleted.' : 'The key was gone already, so nothing was deleted.';
      },
    },
  };
}

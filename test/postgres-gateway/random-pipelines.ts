/** Random packets for a session: several requests to a packet, and several statements to a request. */
import type { Prng } from '../../src/base/prng.ts';
import { Client } from '../../src/doors/postgres/protocol/codes.ts';
import { message, query } from '../../src/doors/postgres/protocol/messages.ts';
import {
  bind,
  closeStatement,
  describeStatement,
  execute,
  flush,
  parse,
  sync,
} from '../../src/doors/postgres/raw-client.test-support.ts';

export const SCHEMA = `CREATE SCHEMA north; GRANT USAGE ON SCHEMA north TO PUBLIC;
  CREATE VIEW north.place AS SELECT 'north' AS name; CREATE VIEW public.place AS SELECT 'public' AS name;
  CREATE TABLE public.once (n int UNIQUE DEFERRABLE INITIALLY DEFERRED);
  CREATE TABLE public.noticed ();
  CREATE FUNCTION public.notice() RETURNS trigger LANGUAGE plpgsql AS $$BEGIN RAISE NOTICE 'checked'; RETURN NULL; END$$;
  CREATE CONSTRAINT TRIGGER notice AFTER INSERT ON public.noticed INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION public.notice();
  GRANT ALL ON north.place, public.place, public.once TO PUBLIC`;

/** A custom setting is '' or NULL, by who has had the backend before. */
export const STATE = `SELECT concat_ws(' ', (SELECT name FROM place), current_user, current_setting('search_path'),
  current_setting('TimeZone'), current_setting('work_mem'), current_setting('application_name'),
  nullif(current_setting('app.tenant', true), ''), to_regclass('pg_temp.mine') IS NULL,
  (SELECT count(*) FROM pg_locks WHERE locktype = 'advisory' AND pid = pg_backend_pid()))`;

export const START_SETTINGS: readonly Record<string, string>[] = [
  {},
  { application_name: 'shop' },
  { search_path: 'north', TimeZone: 'Asia/Tokyo' },
  { options: '-c app.tenant=zoë -c work_mem=7MB -c search_path=north,\\ public', application_name: 'shop' },
];

const listOf = (text: string): string[] => text.split(/\||\n/).map((each) => each.trim());

/** A session draws from a few of these, so that its statements meet. `#` is a number, `@` a statement's name. */
const TOPICS = [
  `SET work_mem = '#MB'|SET app.tenant = '#'|SET search_path = public|SET TIME ZONE 'Europe/Rome'|SET LOCAL app.tenant = '#'
  RESET ALL|RESET ALL|RESET search_path|RESET TIME ZONE|RESET app.tenant|SET work_mem TO DEFAULT|SET LOCAL search_path TO DEFAULT`,
  `SET ROLE low|RESET ROLE|SET SESSION AUTHORIZATION DEFAULT|RESET ALL|SELECT set_config('app.tenant', '#', false)`,
  'LISTEN a|LISTEN a|LISTEN b|UNLISTEN a|UNLISTEN b|UNLISTEN *',
  'DEALLOCATE @|DEALLOCATE @|DEALLOCATE ALL|SELECT #',
  `SELECT pg_advisory_lock_shared(1)|SELECT pg_advisory_unlock_all()|CREATE TEMP TABLE mine ()|DISCARD TEMP
  PREPARE p AS SELECT #|EXECUTE p|DEALLOCATE p`,
  'DISCARD ALL',
  'BEGIN|BEGIN|COMMIT|ROLLBACK|SAVEPOINT x|SAVEPOINT y|ROLLBACK TO x|ROLLBACK TO y|RELEASE x',
  `BEGIN|COMMIT|ROLLBACK|SELECT 1 / 0|SELECT 'é', nothing|SELEC|INSERT INTO public.once VALUES (1), (1)|`,
].map(listOf);

export interface Packet {
  readonly bytes: Buffer;
  /** For people. */
  readonly text: string;
}

type Part = readonly [text: string, ...messages: Buffer[]];

export class RandomPipelines {
  readonly #prng: Prng;
  readonly #statements: string[];
  /** How often a message is about a prepared statement of an earlier one. */
  readonly #reuse: number;

  constructor(prng: Prng) {
    this.#prng = prng;
    this.#reuse = this.#oneOf([0, 0.3, 0.7]);
    this.#statements = [STATE];
    for (const topic of TOPICS.filter(() => prng.chance(0.5)))
      for (let count = 0; count < 6; count += 1) this.#statements.push(this.#oneOf(topic));
    for (let count = this.#statements.length / 6; count > 0; count -= 1) this.#statements.push(STATE);
  }

  packet(): Packet {
    const parts = this.#several(4, () => this.#request()).flat();
    return {
      bytes: Buffer.concat(parts.flatMap(([, ...messages]) => messages)),
      text: parts.map(([text]) => text.replaceAll(STATE, 'STATE')).join(', '),
    };
  }

  #request(): Part[] {
    const prng = this.#prng;
    if (prng.chance(0.05)) return [this.#query(`ROLLBACK; NOTIFY ${this.#oneOf(['a', 'b'])}, 'own'`)];
    if (prng.chance(0.4)) return [this.#query()];
    const parts = this.#several(4, () => this.#extended());
    // After a query of one statement in this place, PostgreSQL 18 itself fails with an internal error.
    if (prng.chance(0.05)) parts.push(this.#query(`${this.#statement() || STATE}; ${this.#statement() || STATE}`));
    return [...parts, ['Sync', sync]];
  }

  #query(sql = this.#several(this.#oneOf([1, 3]), () => this.#statement()).join('; ')): Part {
    return [`Query(${sql})`, query(sql)];
  }

  #extended(): Part {
    const sql = this.#statement();
    const name = this.#oneOf(['', 's', 's', 't']);
    if (!this.#prng.chance(this.#reuse)) return [`Run(${sql})`, parse('', sql), bind(''), execute];
    return this.#oneOf<Part>([
      [`Parse(${name}: ${sql})`, parse(name, sql)],
      [`Parse(${name}: ${sql})`, parse(name, sql)],
      [`Parse and run(${name}: ${sql})`, parse(name, sql), bind(name), execute],
      [`Execute(${name})`, bind(name), execute],
      [`Execute(${name})`, bind(name), message(Client.describe, Buffer.from('P\0')), execute],
      [`Bind(${name})`, bind(name)],
      [`Describe(${name})`, describeStatement(name)],
      [`Close(${name})`, closeStatement(name)],
      ['Flush', flush],
    ]);
  }

  #statement(): string {
    const number = String(1 + this.#prng.below(9));
    return this.#oneOf(this.#statements)
      .replace('#', number)
      .replace('@', this.#oneOf(['s', 't']));
  }

  #several<Item>(count_max: number, make: () => Item): Item[] {
    return Array.from({ length: 1 + this.#prng.below(count_max) }, make);
  }

  #oneOf<Item>(items: readonly Item[]): Item {
    return items[this.#prng.below(items.length)] as Item;
  }
}

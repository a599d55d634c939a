/**
 * Settings of which a standby must have as much as its primary had when it wrote the log. With less it does not start, or
 * stops replaying. It notes the primary's values in its control file as it replays them, before it compares them with its
 * own. So they rise on standbys first, and fall on the primary first.
 */

/**
 * `at`: the field's offset in the control file, from the end of the checkpoint record. max_wal_senders is one of them,
 * too, but fixed (settings.ts).
 */
export const ORDERED_SETTINGS = [
  { name: 'max_connections', byDefault: () => 100, at: 52 },
  { name: 'max_worker_processes', byDefault: () => 8, at: 56 },
  { name: 'max_prepared_transactions', byDefault: () => 0, at: 64 },
  { name: 'max_locks_per_transaction', byDefault: (majorVersion: number) => (majorVersion < 19 ? 64 : 128), at: 68 },
] as const;

export type OrderedValues = ReadonlyMap<string, number>;

/** The values that the text of a configuration file gives them. The last line counts, as in PostgreSQL. */
export function orderedValuesIn(configuration: string, majorVersion: number): OrderedValues {
  return new Map(
    ORDERED_SETTINGS.map(({ name, byDefault }) => {
      const text = [...configuration.matchAll(new RegExp(`^${name} = '(.*)'$`, 'gim'))].at(-1)?.[1];
      return [name, text === undefined ? byDefault(majorVersion) : integerOf(text.trim())];
    }),
  );
}

/** PostgreSQL also takes octal and hexadecimal numbers, and rounds fractions. */
function integerOf(text: string): number {
  return /^\+?0[0-7]+$/.test(text) ? Number.parseInt(text, 8) : Math.round(Number(text));
}

/** The highest of the `others` for each setting where that is more than `wanted`. */
function exceeding(wanted: OrderedValues, ...others: readonly OrderedValues[]): OrderedValues {
  const higher = new Map<string, number>();
  for (const [name, value] of wanted) {
    const highest = Math.max(0, ...others.map((values) => values.get(name) ?? 0));
    if (highest > value) higher.set(name, highest);
  }
  return higher;
}

/** Decides the values of each start of one server. `wanted` is what users have set. */
export class SettingsOrder {
  /** The last start had these beyond the settings of users, and those in all. */
  #required: OrderedValues = new Map();
  #started: OrderedValues = new Map();
  /** The lower settings of a promotion that has not succeeded. */
  #triedToLower = '';

  /**
   * What a standby starts with beyond `wanted`. After a failed start it keeps what that one had as well: the log that it
   * replays again may need both.
   */
  startStandby(wanted: OrderedValues, needed: OrderedValues, hasFailed: boolean): OrderedValues {
    return this.#start(wanted, exceeding(wanted, needed, hasFailed ? this.#required : needed));
  }

  /** Likewise for a server that has no primary to match. */
  startPrimary(wanted: OrderedValues): OrderedValues {
    return this.#start(wanted, new Map());
  }

  /** The lower settings to restart with before a promotion, in words; empty for none, or when they were tried in vain. */
  tryToLower(wanted: OrderedValues): string {
    const names = [...exceeding(wanted, this.#started).keys()];
    const lowered = names.map((name) => `${name} = ${wanted.get(name)}`).join(', ');
    if (lowered === '' || lowered === this.#triedToLower) return '';
    this.#triedToLower = lowered;
    return lowered;
  }

  /** The names of which the last start had another value. */
  differing(wanted: OrderedValues): string[] {
    return [...wanted.keys()].filter((name) => wanted.get(name) !== this.#started.get(name));
  }

  /** Those of them that would start with the same value again, since the primary has that. */
  heldBy(needed: OrderedValues, wanted: OrderedValues): string[] {
    const required = exceeding(wanted, needed);
    return this.differing(wanted).filter((name) => required.get(name) === this.#started.get(name));
  }

  promoted(): void {
    this.#triedToLower = '';
  }

  #start(wanted: OrderedValues, required: OrderedValues): OrderedValues {
    this.#required = required;
    this.#started = new Map([...wanted, ...required]);
    return required;
  }
}

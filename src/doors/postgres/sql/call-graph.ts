/**
 * Which statements can reach a function that leaves state. A function runs when a statement or another function names it, when one
 * of them writes and it is a trigger's, or when it is attached to something else, as to a view or an operator. Names are compared by
 * the hash of their first word, wherever that stands, so mistakes are towards yes.
 */
import { statementsOf } from '../../../postgres-rules/tokens.ts';
import { hashStep } from './keywords.ts';
import { Leaves, NEVER_DUE, UNSEEN } from './session-state.ts';
import { passesColumn } from './stored-text.ts';
import { QUERY_RUNNERS } from './weak-commits.ts';

/** PostgreSQL cuts longer names. */
const NAME_BYTES_MAX = 63;
/** Small integers are keys of a Map without allocation. */
const HASH_MASK = 0x3fff_ffff;
const IS_LETTER = Uint8Array.from({ length: 256 }, (_, byte) => Number(/\w/.test(String.fromCharCode(byte))));
const FIRING_WORDS = ['insert', 'update', 'delete', 'merge', 'truncate', 'copy'];
const DEFINING_WORDS = ['create', 'alter', 'drop', 'grant', 'revoke', 'comment', 'refresh'];
const BEFORE_ARGUMENTS = /^"?\s*(?:\(|\/\*|--|$)/;
const BEFORE_ARGUMENTS_BYTES_MAX = 32;

export interface Callable {
  /** A relation stands for its stored expressions: a view's query, or a table's defaults, constraints and policies. */
  readonly kind: 'function' | 'eventTrigger' | 'relation';
  readonly name: string;
  /** Of its body, by `wordsIn`. */
  readonly words: readonly number[];
  /** Bits of `Leaves`, by its own text. */
  readonly leaves: number;
  /** It executes text that it puts together, and so may call any function outside extensions. */
  readonly isDynamic: boolean;
  readonly isAttached: boolean;
  /** A trigger may run it. */
  readonly isFired: boolean;
  readonly isOfExtension: boolean;
}

export class CallGraph {
  /** What some function may leave. */
  readonly byAnyFunction: number = 0;
  /** What a statement may leave without naming a function. */
  readonly byAttached: number = 0;
  readonly #byWord = new Map<number, number>();
  /** The words that pin without a parenthesis behind them. A column that is named like a function must pin nobody. */
  readonly #bareWords = new Set<number>();

  constructor(functions: readonly Callable[]) {
    let byDynamic = 0;
    for (let hasGrown = true; hasGrown;) {
      hasGrown = false;
      for (const { kind, name, words, leaves: own, isDynamic, isAttached, isFired, isOfExtension } of functions) {
        let leaves = own | (isDynamic && !isOfExtension ? byDynamic : 0);
        for (const word of words) leaves |= this.#byWord.get(word) ?? 0;
        if (kind === 'relation') leaves &= UNSEEN;
        if (leaves === 0) continue;
        this.byAnyFunction |= leaves;
        if (isAttached || !/\w/.test(name)) this.byAttached |= kind === 'eventTrigger' ? leaves & ~UNSEEN : leaves;
        // Few roles may ask whether they have an origin, and the others would stay pinned on a mere suspicion.
        // What dynamic SQL hides is judged by its own text (dynamic-sql.ts).
        if (!isOfExtension || isFired) byDynamic |= leaves & ~(Leaves.origin | NEVER_DUE);
        const isBare = kind !== 'function' || isFired;
        const isOfDefinitions = kind === 'eventTrigger' && isAttached;
        for (const word of isFired ? FIRING_WORDS : isOfDefinitions ? DEFINING_WORDS : [name])
          if (this.#add(word, leaves, isBare)) hasGrown = true;
      }
    }
    for (const name of QUERY_RUNNERS) this.#add(name, byDynamic, false);
  }

  /** What the functions that a text names may leave. Called for every statement. */
  namedIn(bytes: Buffer, start: number, end: number): number {
    if (this.byAnyFunction === 0) return 0;
    let leaves = 0;
    for (let at = start; at < end; at += 1) {
      const first = at;
      while (at < end && IS_LETTER[bytes[at] as number] === 1) at += 1;
      if (at === first) continue;
      const word = hashOf(bytes, first, at);
      const named = this.#byWord.get(word) ?? 0;
      const isMereWord = named & Leaves.unknownNames && !this.#bareWords.has(word) && !isCall(bytes, at, end);
      leaves |= isMereWord ? named & ~UNSEEN : named;
    }
    return leaves;
  }

  /** Whether a text passes a column of a table to a function that may execute it. */
  runsColumn(sql: string): boolean {
    const runsFragment = (name: string): boolean =>
      ((this.#byWord.get(wordsIn(name)[0] ?? 0) ?? 0) & Leaves.runsFragment) !== 0;
    return statementsOf(sql).some((tokens) => passesColumn(tokens, runsFragment));
  }

  /** Whether that is news. */
  #add(name: string, leaves: number, isBare: boolean): boolean {
    const [word = 0, ...more] = wordsIn(name);
    if (leaves & Leaves.unknownNames && (isBare || more.length > 0 || /\W$/.test(name))) this.#bareWords.add(word);
    const before = this.#byWord.get(word) ?? 0;
    this.#byWord.set(word, before | leaves);
    return (before | leaves) !== before;
  }
}

/** The hashes of the distinct words of a text in ASCII. */
export function wordsIn(text: string): number[] {
  return [...new Set(text.match(/\w+/g))].map((word) => hashOf(Buffer.from(word), 0, word.length));
}

/** Whether arguments may follow the name that ends at `at`. */
function isCall(bytes: Buffer, at: number, end: number): boolean {
  const rest = bytes.latin1Slice(at, Math.min(end, at + BEFORE_ARGUMENTS_BYTES_MAX));
  return BEFORE_ARGUMENTS.test(rest);
}

function hashOf(bytes: Buffer, start: number, end: number): number {
  let hash = 0;
  for (let at = start; at < end && at < start + NAME_BYTES_MAX; at += 1) hash = hashStep(hash, bytes[at] as number);
  return hash & HASH_MASK;
}

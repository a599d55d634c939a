/** Parses the notation of command-syntax.ts into the tree of arguments that COMMAND DOCS returns. */

export interface Argument {
  readonly name: string;
  readonly type: string;
  /** The word that comes before it. */
  readonly token?: string;
  readonly flags: readonly string[];
  readonly children?: readonly Argument[];
}

/** A name tells the type. All others are strings. */
const TYPES = Object.entries({
  key: /^(other-key|key|source|destination)$/,
  pattern: /^pattern$/,
  'unix-time': /^unix-time/,
  double: /^(increment|score|weight|timeout|longitude|latitude|radius|width|height)$/,
  integer:
    /^num|(seconds|database|slot|count|amount|offset|index|start|stop|length|rank|bits?|cursor|client|version|replicas|frequency)$/,
});

export function parseArguments(syntax: string): Argument[] {
  return sequence(syntax.match(/\.\.\.|[[\]()|]|[^ .[\]()|]+/g) ?? []);
}

function sequence(words: string[]): Argument[] {
  const items: Argument[] = [];
  while (words.length > 0 && !'|])'.includes(words[0] as string)) {
    const next = item(words);
    const last = items.at(-1);
    const isBare = next.token === undefined && !next.flags.includes('optional');
    if (isBare && last?.type === 'pure-token' && last.flags.length === 0)
      items.splice(-1, 1, { ...next, token: last.token as string });
    else items.push(next);
  }
  return items;
}

function item(words: string[]): Argument {
  const word = words.shift() as string;
  const found = word === '[' || word === '(' ? choice(words) : leaf(word);
  const flags = word === '[' ? ['optional', ...found.flags] : [...found.flags];
  if (words[0] === '...') {
    words.shift();
    flags.push('multiple', ...(found.token === undefined ? [] : ['multiple_token']));
  }
  return { ...found, flags };
}

function leaf(word: string): Argument {
  if (word === word.toUpperCase()) return { name: word.toLowerCase(), type: 'pure-token', token: word, flags: [] };
  return { name: word, type: TYPES.find(([, names]) => names.test(word))?.[0] ?? 'string', flags: [] };
}

/** Takes the closing bracket too. */
function choice(words: string[]): Argument {
  const branches: Argument[] = [];
  do branches.push(group('block', sequence(words)));
  while (words.shift() === '|');
  return group('oneof', branches);
}

function group(type: string, children: readonly Argument[]): Argument {
  if (children.length === 1) return children[0] as Argument;
  return { name: children.map(({ name }) => name).join('-'), type, flags: [], children };
}

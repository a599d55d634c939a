/** The differences from Cassandra that random statements meet. Each is listed in docs/doors/cql.md. */

export interface Difference {
  readonly schema: string;
  readonly command: string;
  readonly ours: string;
  readonly theirs: string;
}

const FAILURE = /^error (0000|000a|1300)/m;

const KNOWN: Readonly<Record<string, (difference: Difference) => boolean>> = {
  'Cassandra fails': ({ theirs }) => FAILURE.test(theirs),
  'the row that a failed condition on static columns alone shows': ({ command, ours, theirs }) =>
    /WHERE k = \d IF|IF s = \w+$|INTO t \(k, s/.test(command) &&
    [ours, theirs].every((answer) => answer.includes('\n= false')),
  'what a failed IF EXISTS shows beside [applied], with static columns': ({ schema, command, ours, theirs }) =>
    schema.includes('STATIC') &&
    command.includes('IF EXISTS') &&
    [ours, theirs].every((answer) => answer.includes('\n= false')) &&
    [ours, theirs].some((answer) => answer.endsWith('\n= false')),
};

export function explanationOf(difference: Difference): string | undefined {
  if (FAILURE.test(difference.ours)) return undefined;
  return Object.entries(KNOWN).find(([, applies]) => applies(difference))?.[0];
}

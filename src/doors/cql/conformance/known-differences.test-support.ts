/** The differences from Cassandra that random statements meet. Each is listed in docs/details/cql.md. */

export interface Difference {
  readonly schema: string;
  readonly command: string;
  readonly ours: string;
  readonly theirs: string;
}

const FAILURE = /^error (0000|000a|1300)/m;
const STATIC_EXISTENCE = /^> (DELETE .+ FROM t WHERE k = \d+ IF|INSERT INTO t \(k(, ss?)+\) .+ IF NOT) EXISTS$/;

/** The columns, `[applied]`, the partition key and the static values of an answer about the table `t`. */
function withoutRow(answer: string): string {
  const [columns, row = ''] = answer.split('\n');
  const [applied, k, , , s, ss] = row.split(' | ');
  return [columns, applied, k, s, ss].join();
}

const KNOWN: Readonly<Record<string, (difference: Difference) => boolean>> = {
  'Cassandra fails': ({ theirs }) => FAILURE.test(theirs),
  'a failed condition shows values that Cassandra has not read': ({ ours, theirs }) => {
    const [a = [], b = []] = [ours, theirs].map((answer) => answer.split(/ \| |\n/));
    return (
      ours.includes('\n= false') && a.length === b.length && b.every((cell, at) => cell === 'null' || cell === a[at])
    );
  },
  'a failed condition on static columns shows a row that Cassandra has not read': ({ command, ours, theirs }) =>
    STATIC_EXISTENCE.test(command) && ours.includes('\n= false') && withoutRow(ours) === withoutRow(theirs),
};

export function explanationOf(difference: Difference): string | undefined {
  if (FAILURE.test(difference.ours)) return undefined;
  return Object.entries(KNOWN).find(([, applies]) => applies(difference))?.[0];
}

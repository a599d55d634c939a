/**
 * What a dump says about the database itself: its locale, owner, settings, privileges and comment. pg_dump writes them as statements,
 * which are read here from its scripts, given the name of the target, and compared.
 */

const NAME = String.raw`(?:"(?:[^"]|"")*"|[^\s";]+)`;
const TEXT = "'(?:[^']|'')*'";
/** A comment, a command of psql, or a statement up to the semicolon that is outside quotes. */
const PIECE = new RegExp(String.raw`\s*(?:--.*|\\.*|((?:${TEXT}|"[^"]*"|[^'";])+);)`, 'gy');
/** The beginning of a statement about a database, up to and including its name. */
const SUBJECT = new RegExp(
  `^((?:CREATE|ALTER|COMMENT ON|ALTER ROLE ${NAME} IN|(?:GRANT|REVOKE) [A-Z, ]+ ON|SECURITY LABEL FOR ${NAME} ON) DATABASE )${NAME}`,
);
const CREATE_OPTION = new RegExp(String.raw`(\w+) = (${TEXT}|${NAME})`, 'g');

/** Those of a script of `--create`, for a database of this name. The first creates it. */
export function databaseStatements(script: string, name: string): string[] {
  return Array.from(script.matchAll(PIECE), ([, statement = '']) => statement)
    .filter((statement) => SUBJECT.test(statement))
    .map((statement) => statement.replace(SUBJECT, (_all, start: string) => `${start}${quotedName(name)}`));
}

export function quotedName(name: string): string {
  return `"${name.replaceAll('"', '""')}"`;
}

/** One line for each fact that only one side has. */
export function differences(ofDump: readonly string[], ofTarget: readonly string[], origin = 'dump'): string[] {
  const [wanted, found] = [new Set(ofDump.flatMap(factsOf)), new Set(ofTarget.flatMap(factsOf))];
  return [
    ...Array.from(wanted.difference(found), (fact) => `only the ${origin} has: ${fact}`),
    ...Array.from(found.difference(wanted), (fact) => `only the database has: ${fact}`),
  ];
}

/** Versions of pg_dump spell one locale in several ways. */
function factsOf(statement: string): string[] {
  if (!statement.startsWith('CREATE')) return [statement];
  return Array.from(statement.replace(SUBJECT, '').matchAll(CREATE_OPTION)).flatMap(([fact, option, value = '']) => {
    if (option === 'TEMPLATE' || fact === 'LOCALE_PROVIDER = libc') return [];
    const locale = value.replace(/\.utf-?8/i, '.UTF-8').replace(/^'POSIX'$/, "'C'");
    if (option === 'LOCALE') return [`LC_COLLATE = ${locale}`, `LC_CTYPE = ${locale}`];
    return option?.startsWith('LC_') ? `${option} = ${locale}` : fact;
  });
}

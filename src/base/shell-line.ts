/** Words that can be pasted into a shell, whatever the names among them are. For the console, and for the commands in cures. */
export function shellLine(...words: readonly (string | number)[]): string {
  return words
    .map(String)
    .map((word) => (/^[\w@%+=:,./-]+$/.test(word) ? word : `'${word.replaceAll("'", `'\\''`)}'`))
    .join(' ');
}

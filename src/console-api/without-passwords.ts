/** A password may be quoted in many ways, within other quotes, and cut off: so all is hidden from where one could begin. */
export function withoutPasswords(statement: string): string {
  return statement.replace(/(password[^'$=]*)['$=].*/is, '$1***').replace(/(:\/\/[^\s:/@]*:)[^\s@]*(?=@|$)/g, '$1***');
}

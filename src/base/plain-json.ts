/** From JSON as people write it, with comments and trailing commas, to what `JSON.parse` reads. */

/** Strings are matched too, so that nothing is looked for inside them. One that is not closed ends with its line. */
const STRING = /"(?:[^"\\\r\n]|\\.)*"?/;
const COMMENT = /\/\/[^\r\n]*|\/\*[\s\S]*?\*\//;
/** A comma that follows no value is a mistake, and stays. */
const TRAILING_COMMA = /,(?<![[{,]\s*,)(?=\s*[\]}])/;

/** Spaces take their place, so each mistake stays in its line and column. A comment that is not closed is such a mistake. */
export function plainJson(text: string): string {
  return blanked(blanked(text, COMMENT), TRAILING_COMMA);
}

function blanked(text: string, unwanted: RegExp): string {
  return text.replace(new RegExp(`${STRING.source}|${unwanted.source}`, 'g'), (found) =>
    found.startsWith('"') ? found : found.replace(/[^\r\n]/g, ' '),
  );
}

/** JSON with line breaks. It is never printed from its parsed form, which would round large numbers and turn 1.0 into 1. */
export const JSON_TOKEN = /"[^"\\]*(?:\\.[^"\\]*)*"|[{}[\],:]|[^\s"{}[\],:]+/g;

/** Deeper levels are not indented further: the text would grow with the square of the depth. */
const INDENTS_MAX = 32;

/** Undefined unless it is an object or an array. */
export function indentedJson(text: string): string | undefined {
  if (!/^\s*[{[]/.test(text) || !isJson(text)) return undefined;
  let depth = 0;
  let result = '';
  let last = '';
  for (const [token] of text.matchAll(JSON_TOKEN)) {
    const hasOpened = last === '{' || last === '[';
    const closes = token === '}' || token === ']';
    depth += Number(hasOpened) - Number(closes);
    if (hasOpened !== closes || last === ',') result += `\n${'  '.repeat(Math.min(depth, INDENTS_MAX))}`;
    result += token === ':' ? ': ' : token;
    last = token;
  }
  return result;
}

/** Without the spaces between its tokens. What is no JSON stays as it is, so that an error names the right place. */
export function compactJson(text: string): string {
  return isJson(text) ? (text.match(JSON_TOKEN) ?? []).join('') : text;
}

function isJson(text: string): boolean {
  try {
    JSON.parse(text);
    return true;
  } catch {
    return false;
  }
}

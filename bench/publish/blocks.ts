/** Fills the marked blocks of a page. A block lies between the lines `<!-- bench: NAME -->` and `<!-- /bench -->`. */

const OPENING = /<!-- bench: (\S+) -->/g;
/** The body has no other mark, so a block whose end was forgotten does not swallow the prose up to the end of the next. */
const BLOCK = /^<!-- bench: (\S+) -->\n(?:(?!<!-- bench: ).)*?^<!-- \/bench -->$/gms;

/** The page must have each block exactly once: a table that it left out might be the one with the bad figures. */
export function fillBlocks(page: string, blocks: ReadonlyMap<string, string>): string {
  const namesOf = (pattern: RegExp): string[] => [...page.matchAll(pattern)].map(([, name = '']) => name);
  const [opened, closed] = [namesOf(OPENING), namesOf(BLOCK)];
  const problems = [...new Set([...opened, ...blocks.keys()])].flatMap((name) => {
    const count = opened.filter((each) => each === name).length;
    if (!blocks.has(name)) return [`There is no table for the block "${name}".`];
    if (count !== 1) return [`The page must have the line <!-- bench: ${name} --> once, but has it ${count} times.`];
    return closed.includes(name) ? [] : [`The block "${name}" does not end with the line <!-- /bench -->.`];
  });
  if (problems.length > 0) throw new Error(problems.join('\n'));
  return page.replace(BLOCK, (_all, name: string) => `<!-- bench: ${name} -->\n${blocks.get(name)}\n<!-- /bench -->`);
}

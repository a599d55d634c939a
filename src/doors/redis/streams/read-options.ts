/** Finds options of XREAD and XREADGROUP without running them. A group or a consumer may be named like an option. */
import type { Request } from '../protocol/request.ts';

/** How many arguments each option takes up, itself included. */
export const OPTION_WIDTHS: ReadonlyMap<string, number> = new Map([
  ['GROUP', 3],
  ['COUNT', 2],
  ['BLOCK', 2],
  ['CLAIM', 2],
  ['NOACK', 1],
]);

/** The index of the option; -1 when it is not there, or behind something that is no option. */
export function findReadOption(request: Request, option: 'BLOCK' | 'STREAMS'): number {
  for (let index = 1; index < request.count;) {
    const word = request.word(index);
    if (word === option) return index;
    index += OPTION_WIDTHS.get(word) ?? request.count;
  }
  return -1;
}

/** A request of each command that is long enough to be looked at, with `key` wherever a key may be. */
import type { Command } from '../table/command-table.ts';

export function sampleOf(command: Command, key: string): string[] {
  const words = command.fullName.toUpperCase().split('|');
  const fill = (length: number): void => {
    while (words.length < length) words.push(key);
  };
  fill(Math.abs(command.arity));
  for (const { kind, index, first, last } of command.spec.keys ?? []) {
    fill(index + 1 + (kind === 'count' ? first : Math.max(0, last)));
    if (kind === 'streams') words.fill('GROUP', 1, index)[index] = 'STREAMS';
    if (kind === 'count') words[index] = '1';
  }
  return words;
}

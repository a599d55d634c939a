/** A row as a table. */
import { spreadText } from '../statistics.ts';
import type { Figures } from './row.ts';

/** The commit that the working tree took turns with. */
interface Earlier {
  readonly commit: string;
  readonly rounds: readonly Figures[];
}

export function tableOf(rounds: readonly Figures[], earlier?: Earlier): string {
  const head = earlier === undefined ? ['result'] : ['tree', earlier.commit];
  const sides = earlier === undefined ? [rounds] : [rounds, earlier.rounds];
  const lines = Object.keys(rounds[0] ?? {}).map((title) => {
    const cells = sides.map((side) => spreadText(side.flatMap((figures) => figures[title] ?? [])));
    return `| ${title} | ${cells.join(' | ')} |`;
  });
  return [`| figure | ${head.join(' | ')} |`, `|---|${'---:|'.repeat(head.length)}`, ...lines, ''].join('\n');
}

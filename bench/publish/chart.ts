/** Ratios as dots with their ranges, on a logarithmic scale. It has its own background: a page's theme does not reach into an image. */

import type { Spread } from '../statistics.ts';

const WIDTH = 800;
const MARGIN = 16;
const PLOT_LEFT = 410;
const PLOT_RIGHT = WIDTH - 88;
const TOP = 66;
const LINE = 17;
const GROUP_GAP = 9;
const TICKS = [0.01, 0.02, 0.05, 0.1, 0.2, 0.5, 1, 2, 5, 10, 20, 50, 100, 200, 500];
const TITLE = 'Throughput of Folkmoot as a multiple of its peer’s, at equal durability';
export const STYLE = `svg{--paper:#fff;--ink:#1f2328;--faint:#59636e;--grid:#d1d9e0;--wins:#0969da;--loses:#bc4c00}
@media(prefers-color-scheme:dark){svg{--paper:#0d1117;--ink:#e6edf3;--faint:#9198a1;--grid:#30363d;--wins:#58a6ff;--loses:#f0883e}}
rect{fill:var(--paper)}text{font:13px system-ui,sans-serif;fill:var(--ink)}.head{font-weight:600}
.note,.tick{font-size:12px;fill:var(--faint)}.tick{text-anchor:middle}.end{text-anchor:end}
.grid{stroke:var(--grid)}.one{stroke:var(--ink)}.wins,.loses{stroke-width:2;stroke-linecap:round}
.wins{stroke:var(--wins);fill:var(--wins)}.loses{stroke:var(--loses);fill:var(--loses)}`;

type Scale = (ratio: number) => number;

export interface Row {
  readonly title: string;
  readonly ratio: Spread;
}

export interface ChartGroup {
  readonly title: string;
  readonly rows: readonly Row[];
}

export function drawChart(groups: readonly ChartGroup[], footer: string): string {
  const ratios = groups.flatMap(({ rows }) => rows.flatMap(({ ratio }) => [ratio.min, ratio.max]));
  const [least, most] = [Math.min(0.5, ...ratios), Math.max(2, ...ratios)];
  const low = TICKS.findLast((tick) => tick <= least) ?? least;
  const high = TICKS.find((tick) => tick >= most) ?? most;
  const x: Scale = (ratio) =>
    Math.round(PLOT_LEFT + ((PLOT_RIGHT - PLOT_LEFT) * Math.log(ratio / low)) / Math.log(high / low));
  const body: string[] = [];
  let y = TOP;
  for (const { title, rows } of groups) {
    y += LINE + GROUP_GAP;
    body.push(text('head', MARGIN, y, title));
    for (const row of rows) {
      y += LINE;
      body.push(rowSvg(row, x, y));
    }
  }
  const bottom = y + GROUP_GAP;
  const axis = TICKS.filter((tick) => tick >= low && tick <= high).map(
    (tick) =>
      `<path class="${tick === 1 ? 'one' : 'grid'}" d="M${x(tick) + 0.5} ${TOP + 6}V${bottom}"/>` +
      `${text('tick', x(tick), TOP, `${tick}`)}${text('tick', x(tick), bottom + 15, `${tick}`)}`,
  );
  const height = bottom + 50;
  return `<svg xmlns="http://www.w3.org/2000/svg" width="${WIDTH}" height="${height}" viewBox="0 0 ${WIDTH} ${height}" role="img">
<title>${TITLE}</title>
<style>${STYLE}</style>
<rect width="${WIDTH}" height="${height}" rx="6"/>
${text('head', MARGIN, 24, TITLE)}
${text('note', MARGIN, 42, 'The median and the range of the rounds, on a logarithmic scale. Left of 1, Folkmoot is slower.')}
${[...axis, ...body].join('\n')}
${text('note', MARGIN, height - 12, footer)}
</svg>
`;
}

function rowSvg({ title, ratio: { median, min, max } }: Row, x: Scale, y: number): string {
  const middle = y - 4;
  const marks = `<path d="M${x(min)} ${middle}H${x(max)}"/><circle cx="${x(median)}" cy="${middle}" r="3"/>`;
  const figure = text('end', WIDTH - MARGIN, y, median.toFixed(median < 2 ? 2 : 1));
  return `${text('row', MARGIN + 10, y, title)}<g class="${median < 1 ? 'loses' : 'wins'}">${marks}</g>${figure}`;
}

export function text(kind: string, x: number, y: number, words: string): string {
  return `<text class="${kind}" x="${x}" y="${y}">${words.replaceAll('&', '&amp;').replaceAll('<', '&lt;')}</text>`;
}

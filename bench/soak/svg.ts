/** A soak run as panels of lines over one axis of time. */
import { STYLE, text } from '../publish/chart.ts';
import { driftText, rounded, type Samples } from './samples.ts';

const WIDTH = 800;
const MARGIN = 16;
const PLOT_LEFT = 60;
const PLOT_RIGHT = 590;
const PLOT_HEIGHT = 72;
const TOP = 82;
const PANEL_GAP = 50;
const LINE = 16;
const TITLE = 'Three nodes under a job queue, a cache and a time series';
const COLORS = ['var(--wins)', 'var(--loses)', '#2da44e', '#a371f7', '#db61a2', '#bf8700', 'var(--faint)'];

export function soakSvg({ run: { machine, load, step_s }, panels, count }: Samples, heading = TITLE): string {
  const body: string[] = [];
  let top = TOP;
  for (const [title, series] of panels) {
    const height = Math.max(PLOT_HEIGHT, series.size * LINE);
    const head = text('head', MARGIN, -12, title);
    body.push(
      `<g transform="translate(0 ${top})">${head}${timeAxis((count * step_s) / 60, height)}\n${plot(series, height)}</g>`,
    );
    top += height + PANEL_GAP;
  }
  const where = `Folkmoot ${machine.folkmoot} on Node.js ${machine.node}, ${machine.cores} cores, shared by all nodes and the load.`;
  return `<svg xmlns="http://www.w3.org/2000/svg" width="${WIDTH}" height="${top}" viewBox="0 0 ${WIDTH} ${top}" role="img">
<title>${heading}</title>
<style>${STYLE}.line{fill:none;stroke-width:1.5;stroke-linejoin:round}</style>
<rect width="${WIDTH}" height="${top}" rx="6"/>
${text('head', MARGIN, 24, heading)}
${text('note', MARGIN, 42, 'Time is in minutes. On the right is the drift: the mean of the last quarter over that of the second.')}
${body.join('\n')}
${text('note', MARGIN, top - 12, `${where} Load ${load}; a sample every ${step_s} s.`)}
</svg>
`;
}

function timeAxis(minutes: number, height: number): string {
  const step = roundUp(minutes / 8);
  const ticks = Array.from({ length: Math.floor(minutes / step) + 1 }, (_, i) => i * step);
  return ticks.map((tick) => text('tick', xOf(tick / minutes), height + 15, `${rounded(tick)}`)).join('');
}

function plot(series: ReadonlyMap<string, readonly number[]>, height: number): string {
  const half = roundUp(Math.max(...[...series.values()].flat()) / 2 || 0.5);
  const yOf = (value: number): number => rounded(height * (1 - value / half / 2));
  const grid = [0, half, 2 * half].map(
    (tick) =>
      `<path class="grid" d="M${PLOT_LEFT} ${yOf(tick) + 0.5}H${PLOT_RIGHT}"/>` +
      text('note end', PLOT_LEFT - 6, yOf(tick) + 4, `${rounded(tick)}`),
  );
  const lines = [...series].map(([name, values], at) => {
    const y = 10 + at * LINE;
    const points = values.map((value, i) => `${xOf((i + 1) / values.length)} ${yOf(value)}`);
    const path = `M${points.join(' ')}M${PLOT_RIGHT + 12} ${y - 4}h12`;
    const legend = text('note', PLOT_RIGHT + 30, y, name) + text('end', WIDTH - MARGIN, y, driftText(values));
    return `<path class="line" style="stroke:${COLORS[at % COLORS.length]}" d="${path}"/>${legend}`;
  });
  return [grid.join(''), ...lines].join('\n');
}

function xOf(share: number): number {
  return Math.round(PLOT_LEFT + (PLOT_RIGHT - PLOT_LEFT) * share);
}

/** To a number that looks good on an axis. */
function roundUp(value: number): number {
  const unit = 10 ** Math.floor(Math.log10(value));
  return unit * ([1, 1.5, 2, 3, 5].find((factor) => unit * factor >= value) ?? 10);
}

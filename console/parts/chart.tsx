/** Lines over time, as SVG. The pointer reads values off them; for keyboard and screen reader they are also a table. */
import { useState } from 'preact/hooks';
import { day, moment, NOTHING, time } from '../format.ts';
import { useWidth } from '../hooks.ts';
import { Card } from './basics.tsx';
import { type Column, Table } from './table.tsx';

const HEIGHT = 170;
const LEFT = 58;
const TOP = 8;
const BOTTOM = HEIGHT - 22;
const MINUTE_MS = 60_000;
const TICK_MINUTES = [1, 2, 5, 10, 15, 30, 60, 120, 180, 360, 720, 1_440, 2_880];

export interface Series<Point> {
  readonly label: string;
  /** A class that sets `--series`. */
  readonly colour: string;
  /** Null leaves a gap. */
  value(point: Point): number | null | undefined;
  /** Whose value it is, where that changes from point to point. */
  owner?(point: Point): string;
}

export interface Span {
  readonly from_ms: number;
  readonly to_ms: number;
  readonly step_ms: number;
}

interface ChartProps<Point> {
  readonly title: string;
  readonly span: Span;
  readonly points: readonly Point[];
  readonly series: readonly Series<Point>[];
  /** Times that get a vertical line. */
  readonly marks: readonly number[];
  readonly format: (value: number) => string;
  /** The axis reaches at least so far. */
  readonly least: number;
  /** 1,024 for bytes. */
  readonly base?: number;
}

export function Chart<Point extends { readonly at_ms: number }>(props: ChartProps<Point>) {
  const { title, span, points, series, marks, format, least, base = 1_000 } = props;
  const [element, width] = useWidth();
  const [pointed, setPointed] = useState<Point>();
  const [isTable, setTable] = useState(false);
  const top = axisTop(
    Math.max(least, ...series.flatMap(({ value }) => points.map((point) => value(point) ?? 0))),
    base,
  );
  const x = (at_ms: number): number =>
    LEFT + ((width - LEFT - 4) * (at_ms - span.from_ms)) / (span.to_ms - span.from_ms);
  const y = (value: number): number => BOTTOM - ((BOTTOM - TOP) * value) / top;
  const middle = ({ at_ms }: Point): number => x(Math.min(at_ms + span.step_ms / 2, span.to_ms));
  const textOf = ({ value, owner }: Series<Point>, point: Point | undefined): string => {
    const found = point && value(point);
    if (point === undefined || found == null) return NOTHING;
    return owner ? `${format(found)} (${owner(point)})` : format(found);
  };
  const lineOf = ({ value }: Series<Point>): string =>
    pathOf(
      points.map((point, index) => {
        const found = value(point);
        const isAfterGap = point.at_ms - (points[index - 1]?.at_ms ?? 0) > span.step_ms;
        return found == null ? null : { x: middle(point), y: y(found), isAfterGap };
      }),
    );
  const nearest = (offset: number): Point | undefined =>
    points.reduce<Point | undefined>(
      (best, point) => (best && Math.abs(middle(best) - offset) < Math.abs(middle(point) - offset) ? best : point),
      undefined,
    );
  const columns: Column<Point>[] = [
    ['Time', ({ at_ms }) => moment(at_ms), undefined, ({ at_ms }) => at_ms],
    ...series.map((each): Column<Point> => [each.label, (point) => textOf(each, point), 'number', each.value]),
  ];
  const toggle = (
    <button
      type="button"
      class="link"
      aria-label={`${isTable ? 'Chart' : 'Table'} of ${title}`}
      onClick={() => setTable(!isTable)}
    >
      {isTable ? 'Chart' : 'Table'}
    </button>
  );
  return (
    <Card title={title} tools={toggle}>
      <div ref={element} class="chart">
        {isTable && <Table label={title} columns={columns} rows={points.toReversed()} />}
        {!isTable && width > 0 && (
          <svg
            width={width}
            height={HEIGHT}
            role="img"
            aria-label={`${title}, as a chart`}
            onPointerMove={(event) =>
              setPointed(nearest(event.clientX - event.currentTarget.getBoundingClientRect().left))
            }
            onPointerLeave={() => setPointed(undefined)}
          >
            {[0, top / 2, top].map((value) => (
              <g key={value}>
                <path class="grid" d={`M${LEFT} ${y(value)}H${width}`} />
                <text x={LEFT - 8} y={y(value) + 4} text-anchor="end">
                  {value === 0 ? '0' : format(value)}
                </text>
              </g>
            ))}
            {ticksOf(span, width - LEFT)
              .filter(({ at_ms }) => x(at_ms) < width - 18)
              .map(({ at_ms, label }) => (
                <text key={at_ms} x={x(at_ms)} y={HEIGHT - 4} text-anchor="middle">
                  {label}
                </text>
              ))}
            <path class="mark" d={marks.map((at_ms) => `M${x(at_ms)} ${TOP}V${BOTTOM}`).join('')} />
            {series.map((each) => (
              <path key={each.label} class={`line ${each.colour}`} d={lineOf(each)} />
            ))}
            {pointed && <path class="cursor" d={`M${middle(pointed)} ${TOP}V${BOTTOM}`} />}
          </svg>
        )}
      </div>
      <ul class="legend">
        {series.map((each) => (
          <li key={each.label}>
            <span class={`swatch ${each.colour}`} /> {each.label}{' '}
            <strong>{textOf(each, pointed ?? points.at(-1))}</strong>
          </li>
        ))}
        {pointed && <li class="legend-end">{moment(pointed.at_ms)}</li>}
      </ul>
    </Card>
  );
}

/** The course of a number that stands beside it. `places`: how many values fill its width. */
export function Sparkline({
  values,
  places,
  colour,
}: {
  readonly values: readonly (number | undefined)[];
  readonly places: number;
  readonly colour: string;
}) {
  const top = Math.max(1, ...values.map((value) => value ?? 0));
  const spots = values.map((value, index) =>
    value === undefined ? null : { x: places - values.length + index, y: 38 - (35 * value) / top },
  );
  const known = spots.filter((spot) => spot !== null);
  const area = known.length === 0 ? '' : `${pathOf(known)}V40H${known[0]?.x}z`;
  return (
    <svg class={`sparkline ${colour}`} viewBox={`0 0 ${places - 1} 40`} preserveAspectRatio="none" aria-hidden="true">
      <path class="area" d={area} />
      <path class="line" d={pathOf(spots)} />
    </svg>
  );
}

/** A spot without neighbours becomes a dot. */
function pathOf(spots: readonly ({ x: number; y: number; isAfterGap?: boolean } | null)[]): string {
  const parts = spots.map((spot, index) => {
    if (spot === null) return '';
    const place = `${spot.x.toFixed(1)} ${spot.y.toFixed(1)}`;
    return spots[index - 1] && !spot.isAfterGap ? `L${place}` : `M${place}h0`;
  });
  return parts.join('');
}

/** A round number whose half is round, too. */
function axisTop(most: number, base: number): number {
  const unit = base ** Math.floor(Math.log(most) / Math.log(base));
  const decade = 10 ** Math.floor(Math.log10(most / unit));
  return unit * decade * ([1, 2, 3, 4, 6, 8].find((factor) => unit * decade * factor >= most) ?? 10);
}

function ticksOf({ from_ms, to_ms }: Span, width: number): { at_ms: number; label: string }[] {
  const minutes = TICK_MINUTES.find((each) => (each * MINUTE_MS * width) / (to_ms - from_ms) >= 70) ?? 4_320;
  const every_ms = minutes * MINUTE_MS;
  const zone_ms = new Date(to_ms).getTimezoneOffset() * MINUTE_MS;
  const ticks = [];
  for (let at_ms = Math.ceil((from_ms - zone_ms) / every_ms) * every_ms + zone_ms; at_ms <= to_ms; at_ms += every_ms) {
    ticks.push({ at_ms, label: minutes < 1_440 ? time(at_ms).slice(0, 5) : day(at_ms).replace(/^\w+,? /, '') });
  }
  return ticks;
}

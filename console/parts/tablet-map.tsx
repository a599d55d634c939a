/**
 * The tablets: a column for each, as wide as its slots, and a row for each node. All cells of one kind are one SVG path, so 15,000
 * replicas are a handful of elements, drawn again only when something has changed.
 */
import { useMemo, useRef, useState } from 'preact/hooks';
import type { TabletStatus } from '../../src/admin/cluster-status.ts';
import type { TabletReport, TabletUsage } from '../../src/admin/console-api.ts';
import { type MachineStatus, machinesOf } from '../../src/admin/machine-status.ts';
import { merge, moveLeader, split } from '../actions.ts';
import { get } from '../api.ts';
import { nameOf, useCluster } from '../cluster.ts';
import { counted, number, rate, size } from '../format.ts';
import { type Loaded, useLoaded, useWidth } from '../hooks.ts';
import { ActionButton, Card, Choice, Missing, Problem } from './basics.tsx';

const SLOTS = 16_384;
const LABELLED_NODES_MAX = 24;
const HEAT_LEVELS = 5;

type Colouring = 'role' | 'requests_per_s' | 'size_bytes';

interface Layout {
  readonly width: number;
  readonly rowHeight: number;
  readonly nodes: readonly MachineStatus[];
}

const ROLES = [
  ['leader', 'Leader'],
  ['follower', 'Follower'],
  ['moving', 'Being copied or given up'],
  ['dead', 'On a node that is down'],
  ['leaderless', 'No leader'],
] as const;

export function useTabletReport(isWanted: boolean): Loaded<TabletReport | undefined> {
  const { refresh_ms } = useCluster().live;
  const load = async () => (isWanted ? get<TabletReport>('console/tablets') : undefined);
  return useLoaded(`tablets ${isWanted}`, load, isWanted ? 5 * refresh_ms : undefined);
}

export function TabletMap() {
  const { live } = useCluster();
  const { tablets, status, moves } = live;
  const [element, width] = useWidth();
  const [colouring, setColouring] = useState<Colouring>('role');
  const [chosenSlot, setChosenSlot] = useState<number>();
  const { value: report, error } = useTabletReport(colouring !== 'role' || chosenSlot !== undefined);
  const nodes = machinesOf(status.nodes).toSorted((a, b) => (a.zone ?? '').localeCompare(b.zone ?? '') || a.id - b.id);
  const zoneStarts = nodes.flatMap(({ zone }, row) => (row > 0 && zone !== nodes[row - 1]?.zone ? [row] : []));
  const isLabelled = nodes.length <= LABELLED_NODES_MAX;
  const layout: Layout = {
    width,
    nodes,
    rowHeight: isLabelled ? (nodes.length > 9 ? 20 : 32) : Math.max(3, Math.floor(400 / nodes.length)),
  };
  const height = layout.rowHeight * nodes.length;
  const layoutKey = `${width} ${nodes.flatMap(({ processes }) => processes.map(({ id, alive }) => `${id}${alive}`))}`;
  const heat = useMemo(() => heatOf(colouring, report), [colouring, report]);
  const paths = useMemo(() => pathsOf(tablets, layout, heat?.levels), [tablets, layoutKey, heat]);
  const changed = useChanged(tablets);
  const flash = useMemo(
    () =>
      changed
        .map((tablet) =>
          cell(
            tablet,
            layout,
            nodes.findIndex(({ processes }) => processes.some(({ id }) => id === tablet.leader)),
          ),
        )
        .join(''),
    [changed, layoutKey],
  );

  const index = chosenSlot === undefined ? -1 : tablets.findIndex(({ slots }) => slots[1] >= chosenSlot);
  const chosen = tablets[index];
  const choose = (at: number): void => setChosenSlot(tablets[Math.max(0, Math.min(tablets.length - 1, at))]?.slots[0]);
  const onKeyDown = (event: KeyboardEvent): void => {
    const next = {
      ArrowRight: index + 1,
      ArrowUp: index + 1,
      ArrowLeft: index - 1,
      ArrowDown: index - 1,
      Home: 0,
      End: tablets.length,
    }[event.key];
    if (next === undefined) return;
    event.preventDefault();
    choose(next);
  };
  const usage = report?.tablets.find(({ tablet }) => tablet === chosen?.id);
  const colourings = [
    ['role', 'Roles'],
    ['requests_per_s', 'Load'],
    ['size_bytes', 'Size'],
  ] as const;
  const description = (tablet: TabletStatus): string =>
    `Slots ${number(tablet.slots[0])} to ${number(tablet.slots[1])} · ${tablet.leader === 0 ? 'no leader' : `led by ${nameOf(live, tablet.leader)}`} · on ${tablet.replicas.map((id) => nameOf(live, id)).join(', ')}`;

  return (
    <Card
      title="Tablets"
      tools={<Choice<Colouring> label="Colour by" value={colouring} choices={colourings} onChange={setColouring} />}
    >
      <div class="map">
        {isLabelled && (
          <ul class="map-nodes" aria-hidden="true">
            {nodes.map(({ id, name, alive, zone }, row) => (
              <li key={id} style={{ lineHeight: `${layout.rowHeight}px` }}>
                {zone && <span class="zone">{zoneStarts.includes(row) || row === 0 ? zone : ''}</span>}
                <span class={alive ? undefined : 'bad'}>{name}</span>
              </li>
            ))}
          </ul>
        )}
        <div
          ref={element}
          class="map-cells"
          role="slider"
          tabIndex={0}
          aria-label="Tablet"
          aria-valuemin={1}
          aria-valuemax={tablets.length}
          aria-valuenow={Math.max(1, index + 1)}
          aria-valuetext={chosen ? `Tablet ${chosen.id}. ${description(chosen)}` : 'None chosen'}
          onKeyDown={onKeyDown}
          onClick={(event) =>
            setChosenSlot(
              Math.floor(((event.clientX - event.currentTarget.getBoundingClientRect().left) / width) * SLOTS),
            )
          }
        >
          <svg width={width} height={height} aria-hidden="true">
            {[...paths].map(([kind, path]) => (
              <path key={kind} class={`cells ${kind}`} d={path} />
            ))}
            <path class="zone-lines" d={zoneStarts.map((row) => `M0 ${row * layout.rowHeight}h${width}`).join('')} />
            <path key={live.tabletsVersion} class="flash" d={flash} />
            {chosen && <path class="chosen" d={column(chosen, layout)} />}
          </svg>
        </div>
      </div>
      <ul class="legend">
        {heat && (
          <li>
            0 <span class="ramp" /> {colouring === 'size_bytes' ? size(heat.most) : rate(heat.most)}
          </li>
        )}
        {ROLES.filter(([kind]) => paths.has(kind)).map(([kind, label]) => (
          <li key={kind}>
            <span class={`swatch ${kind}`} /> {label}
          </li>
        ))}
        {moves.length > 0 && (
          <li class="legend-end">
            Moving {counted(moves.length, 'tablet')}, {size(moves.reduce((sum, { left_bytes }) => sum + left_bytes, 0))}{' '}
            left
          </li>
        )}
      </ul>
      <Problem error={error} />
      <Missing names={report?.missing} />
      <div class="map-detail">
        {chosen === undefined ? (
          <p class="muted">Each column is a tablet: a range of keys with its own leader. Choose one for details.</p>
        ) : (
          <>
            <p>
              <strong>Tablet {chosen.id}</strong> {description(chosen)}
              {usage && ` · ${size(usage.size_bytes)} · ${rate(usage.requests_per_s)}`}
            </p>
            <TabletActions tablet={chosen} next={tablets[index + 1]} />
          </>
        )}
      </div>
    </Card>
  );
}

function TabletActions({ tablet, next }: { readonly tablet: TabletStatus; readonly next: TabletStatus | undefined }) {
  const { nodes } = useCluster().live.status;
  const others = nodes.filter(({ id, alive }) => alive && id !== tablet.leader && tablet.replicas.includes(id));
  return (
    <div class="tools">
      {others.length > 0 && <ActionButton label="Move leader" action={moveLeader(tablet, others)} />}
      {tablet.slots[1] > tablet.slots[0] && <ActionButton label="Split" action={split(tablet)} />}
      {next && <ActionButton label="Merge with next" action={merge(tablet, next)} />}
    </div>
  );
}

/** Those that have another leader or other slots than in the list before. */
function useChanged(tablets: readonly TabletStatus[]): readonly TabletStatus[] {
  const last = useRef(tablets);
  return useMemo(() => {
    const before = new Map(last.current.map((tablet) => [tablet.id, tablet]));
    last.current = tablets;
    return tablets.filter(({ id, leader, slots }) => {
      const earlier = before.get(id);
      return leader !== 0 && (leader !== earlier?.leader || String(slots) !== String(earlier.slots));
    });
  }, [tablets]);
}

function heatOf(colouring: Colouring, report: TabletReport | undefined) {
  if (colouring === 'role' || report === undefined) return undefined;
  const amount = (usage: TabletUsage): number => usage[colouring] ?? 0;
  const most = Math.max(0, ...report.tablets.map(amount));
  const level = (usage: TabletUsage): number =>
    Math.min(HEAT_LEVELS - 1, Math.floor((HEAT_LEVELS * amount(usage)) / (most || 1)));
  return { most, levels: new Map(report.tablets.map((usage) => [usage.tablet, level(usage)])) };
}

function pathsOf(
  tablets: readonly TabletStatus[],
  layout: Layout,
  heat: ReadonlyMap<number, number> | undefined,
): Map<string, string> {
  const rows = new Map(
    layout.nodes.flatMap(({ processes }, row) => processes.map(({ id, alive }) => [id, { row, alive }] as const)),
  );
  const paths = new Map<string, string>();
  // Among many rows, the few cells of one could not be seen.
  if (layout.nodes.length > LABELLED_NODES_MAX) {
    for (const [row, { alive }] of layout.nodes.entries()) {
      if (!alive)
        paths.set(
          'dead',
          (paths.get('dead') ?? '') + box(0, row * layout.rowHeight, layout.width, layout.rowHeight, 0),
        );
    }
  }
  for (const tablet of tablets) {
    const { id, leader, replicas, rebuilding = [], leaving = [] } = tablet;
    for (const node of new Set([...replicas, ...leaving])) {
      const { row, alive } = rows.get(node) ?? {};
      if (row === undefined) continue;
      let kind = 'follower';
      if (!alive) kind = 'dead';
      else if (leader === 0) kind = 'leaderless';
      else if (node === leader) kind = heat === undefined ? 'leader' : `heat-${heat.get(id) ?? 0}`;
      else if (rebuilding.includes(node) || leaving.includes(node)) kind = 'moving';
      paths.set(kind, (paths.get(kind) ?? '') + cell(tablet, layout, row));
    }
  }
  return paths;
}

function spanOf({ slots: [first, last] }: TabletStatus, { width }: Layout): { left: number; wide: number } {
  return { left: (first * width) / SLOTS, wide: ((last + 1 - first) * width) / SLOTS };
}

function cell(tablet: TabletStatus, layout: Layout, row: number): string {
  const { left, wide } = spanOf(tablet, layout);
  const gap = wide > 12 ? 4 : wide > 4 ? 1 : 0;
  const rowGap = layout.rowHeight > 12 ? 4 : 1;
  return box(
    left + gap / 2,
    row * layout.rowHeight + rowGap / 2,
    Math.max(1, wide - gap),
    layout.rowHeight - rowGap,
    wide > 12 && rowGap > 1 ? 3 : 0,
  );
}

function column(tablet: TabletStatus, layout: Layout): string {
  const { left, wide } = spanOf(tablet, layout);
  return box(left, 0, Math.max(2, wide), layout.rowHeight * layout.nodes.length, wide > 12 ? 5 : 0);
}

function box(x: number, y: number, width: number, height: number, radius: number): string {
  const across = (width - 2 * radius).toFixed(1);
  const down = height - 2 * radius;
  const corner = (dx: number, dy: number): string =>
    radius === 0 ? '' : `a${radius} ${radius} 0 0 1 ${dx * radius} ${dy * radius}`;
  return `M${(x + radius).toFixed(1)} ${y}h${across}${corner(1, 1)}v${down}${corner(-1, 1)}h-${across}${corner(-1, -1)}v-${down}${corner(1, -1)}z`;
}

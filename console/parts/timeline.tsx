import type { EventKind, MergedEvent } from '../../src/admin/console-api.ts';
import { type Tone, useCluster } from '../cluster.ts';
import { counted, moment } from '../format.ts';
import { Empty } from './basics.tsx';

const KINDS: Readonly<Record<EventKind, readonly [Tone, (subject: string, count: number) => string]>> = {
  started: ['neutral', (node) => `${node} started`],
  'node-down': ['bad', (node) => `${node} stopped answering`],
  'node-up': ['good', (node) => `${node} answers`],
  'node-joined': ['good', (node) => `${node} joined the cluster`],
  'node-removed': ['neutral', (node) => `${node} was removed`],
  'node-drained': ['warning', (node) => `${node} was drained`],
  'node-undrained': ['good', (node) => `${node} may lead again`],
  'node-sick': ['warning', (node) => `${node} has a bad link or a slow disk`],
  'disk-full': ['bad', (node) => `The disk of ${node} is full`],
  // One tablet can change its leader several times in a burst.
  elections: [
    'neutral',
    (_, count) => (count === 1 ? 'A tablet got a new leader' : `Tablets got a new leader ${counted(count, 'time')}`),
  ],
  moves: ['neutral', (_, count) => `Replicas of ${counted(count, 'tablet')} began to move`],
  splits: ['neutral', (_, count) => `Splits made ${counted(count, 'new tablet')}`],
  merges: ['neutral', (_, count) => `${counted(count, 'tablet')} merged into a neighbour`],
  'primary-changed': ['warning', (node) => `${node} became the primary of PostgreSQL`],
  refused: ['bad', (node, count) => `${node} could not serve ${counted(count, 'request')}`],
  backup: ['good', () => 'A backup made a restore point'],
};

export function toneOf({ kind }: MergedEvent): Tone {
  return KINDS[kind]?.[0] ?? 'neutral';
}

export function Timeline({ events }: { readonly events: readonly MergedEvent[] }) {
  const { nodes } = useCluster().live.status;
  if (events.length === 0) return <Empty>Nothing has happened in this time.</Empty>;
  return (
    // biome-ignore lint/a11y/noNoninteractiveTabindex: what scrolls has to be reachable by keyboard
    <ol class="timeline" tabIndex={0}>
      {events.map((event) => {
        const { at_ms, kind, subject, count, seenBy } = event;
        // A node that is cut off sees all others die.
        const isOneView = nodes.length > 2 && seenBy.length === 1 && (kind === 'node-down' || kind === 'node-up');
        return (
          <li key={`${at_ms} ${kind} ${subject}`} class={toneOf(event)}>
            <time dateTime={new Date(at_ms).toISOString()}>{moment(at_ms)}</time>
            <span>
              {KINDS[kind]?.[1](subject, count) ?? `${kind} ${subject}`}
              {isOneView && <span class="muted"> as seen by {seenBy[0]} alone</span>}
            </span>
          </li>
        );
      })}
    </ol>
  );
}

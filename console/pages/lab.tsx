/** Try a failure: only a cluster of `folkmoot up` has this page. */
import { postgresGroupsOf } from '../../src/admin/cluster-status.ts';
import type { History, Lab, LabAction, LabLoad, LabNodeState } from '../../src/admin/console-api.ts';
import { get, post } from '../api.ts';
import { consoleOf, leadsText, nameOf, type Tone, useCluster } from '../cluster.ts';
import { counted, duration, number } from '../format.ts';
import { useLoaded, useTask } from '../hooks.ts';
import { Badge, Card, Figures, Loading, Problem } from '../parts/basics.tsx';
import { TabletMap } from '../parts/tablet-map.tsx';
import { Timeline } from '../parts/timeline.tsx';

const EVENTS_MAX = 9;
const STATES: Readonly<Record<LabNodeState, { tone: Tone; text: string; cure?: string }>> = {
  running: { tone: 'good', text: 'Running' },
  starting: { tone: 'warning', text: 'Starting' },
  ended: { tone: 'bad', text: 'Ended', cure: 'Start' },
  paused: { tone: 'bad', text: 'Paused', cure: 'Resume' },
  'cut-off': { tone: 'bad', text: 'Cut off', cure: 'Reconnect' },
};

export function LabPage() {
  const { live, mayChange } = useCluster();
  const { value: lab, error, reload } = useLoaded('lab', () => get<Lab>('console/lab'), 500);
  const history = useLoaded('events', () => get<History>('console/history?minutes=10'), 2_000).value;
  const task = useTask();
  if (lab === undefined) return error ? <Problem error={error} /> : <Loading />;
  const button = (action: LabAction, label: string, node?: string, style?: string) => (
    <button
      type="button"
      class={style}
      disabled={!mayChange || task.isBusy}
      aria-label={node && `${label}: ${node}`}
      onClick={({ detail: clicks }) => {
        // The answer can come between the two halves of a double click, and put "Start" where "Kill" was.
        if (clicks <= 1) task.run(() => post('console/lab', { do: action, node }).then(reload));
      }}
    >
      {label}
    </button>
  );
  const self = nameOf(live, live.status.self);
  // A node that was removed while it was down has not told `folkmoot up`.
  const processes = lab.nodes.filter(
    ({ name, state }) => state !== 'ended' || live.status.nodes.some((node) => node.name === name),
  );
  const other = live.status.nodes.find(({ name, alive }) => alive && name !== self);
  return (
    <>
      <Card
        title="Does it lose a write?"
        tools={
          lab.load.isRunning
            ? button('stop-load', 'Stop the load')
            : button('start-load', 'Start a load', undefined, 'primary')
        }
      >
        <Load load={lab.load} />
      </Card>
      <Problem error={task.error} />
      <div class="row wide-first">
        <div class="stack">
          <Card title="Processes" tools={button('add', 'Add a node')}>
            <ul class="processes">
              {processes.map(({ name, state }) => {
                const { cure, ...badge } = STATES[state];
                const id = live.status.nodes.find((node) => node.name === name)?.id;
                const led = counted(live.tablets.filter(({ leader }) => leader === id).length, 'tablet');
                const isPrimary = postgresGroupsOf(live.status).some(({ primary }) => primary === id);
                return (
                  <li key={name} class={badge.tone}>
                    <p class="process-head">
                      <strong>{name}</strong> <Badge {...badge} />
                    </p>
                    <p class="muted">{leadsText(live, id, `${led}${isPrimary ? ' and SQL' : ''}`)}</p>
                    <div class="tools">
                      {cure !== undefined && button('heal', cure, name, 'primary')}
                      {cure === undefined && name !== self && button('kill', 'Kill', name, 'risky')}
                      {cure === undefined && name !== self && button('pause', 'Pause', name)}
                      {cure === undefined && button('cut-off', 'Cut off', name)}
                    </div>
                  </li>
                );
              })}
            </ul>
            <p class="muted">
              Kill is SIGKILL, Pause is SIGSTOP. {self} serves this page
              {other ? (
                <>
                  ; to kill it, <a href={consoleOf(other)}>open the console of {other.name}</a>.
                </>
              ) : (
                '.'
              )}
            </p>
          </Card>
          <TabletMap />
        </div>
        <Card title="What the nodes saw">
          {history ? <Timeline events={history.events.slice(0, EVENTS_MAX)} /> : <Loading />}
        </Card>
      </div>
    </>
  );
}

function Load({ load: { acknowledged, verified, lost, unknown, longestGap_ms, refusal } }: { readonly load: LabLoad }) {
  return (
    <>
      <p class="muted">
        The load writes up to 100 Redis keys a second for ten minutes, and reads back every write that was acknowledged,
        anew after each failure and at the end. Take a node away, and others lead its tablets. Take away a majority, and
        writes wait.
      </p>
      <div class="score">
        <Figures
          items={[
            ['Acknowledged', number(acknowledged)],
            ['Read back', number(verified)],
            ['Lost', number(lost), lost > 0 ? 'bad' : verified > 0 ? 'good' : undefined],
            ['Never answered', number(unknown)],
            ['Longest wait', duration(longestGap_ms)],
          ]}
        />
      </div>
      {refusal !== '' && <p class="notice warning">The load writes as the default user, and has stopped: {refusal}</p>}
    </>
  );
}

/** LATENCY: reports from timings.ts. */
import { commandsByName } from '../acl/command-access.ts';
import { replyError } from '../protocol/errors.ts';
import { writeTree } from '../protocol/reply-tree.ts';
import type { Spikes } from '../stats/timings.ts';
import type { CommandSpec } from '../table/command-spec.ts';
import { withHelp } from '../table/help.ts';
import { type Answer, serverSubcommand } from './server-subcommand.ts';

const GRAPH_COLUMNS = 60;

const summaryOf = (event: string, { samples, worst_ms }: Spikes): string =>
  `${event}: spikes in ${samples.length} seconds, the latest ${samples.at(-1)?.[1]} ms, the worst ${worst_ms} ms\n`;

const doctor: Answer = ({ door }, _request, reply) => {
  const lines = [...door.executor.timings.spikes].map(([event, spikes]) => summaryOf(event, spikes));
  if (lines.length > 0) reply.verbatim(`${lines.join('')}SLOWLOG GET names the slow commands.\n`);
  else if (Number.isFinite(door.configuration.latencySpike_ms)) reply.verbatim('No spikes on this node.\n');
  else reply.verbatim('Spikes are not recorded. Use CONFIG SET latency-monitor-threshold <milliseconds>.\n');
};

const graph: Answer = ({ door }, request, reply) => {
  const event = request.string(2);
  const spikes = door.executor.timings.spikes.get(event);
  if (spikes === undefined) throw replyError(`ERR No samples available for event '${event}'`);
  const bars = spikes.samples.map(([time_s, took_ms]) => {
    const bar = '#'.repeat(Math.ceil((took_ms / spikes.worst_ms) * GRAPH_COLUMNS));
    return `${new Date(time_s * 1_000).toISOString()} ${bar} ${took_ms}\n`;
  });
  reply.verbatim(summaryOf(event, spikes) + bars.join(''));
};

const histogram: Answer = ({ door }, request, reply) => {
  const names = request.rest(2).map((name) => name.latin1Slice());
  const asked = names.length === 0 ? door.table.all() : names.flatMap((name) => door.table.byName(name) ?? []);
  const timed = [...commandsByName(asked)].flatMap(([name, { times }]) => (times ? [{ name, times }] : []));
  reply.map(timed.length);
  for (const { name, times } of timed) {
    const rows = times.cumulative();
    reply.text(name);
    reply.map(2);
    for (const part of ['calls', times.count, 'histogram_usec']) writeTree(reply, part);
    reply.map(rows.length);
    for (const number of rows.flat()) reply.integer(number);
  }
};

const history: Answer = ({ door }, request, reply) =>
  writeTree(reply, door.executor.timings.spikes.get(request.string(2))?.samples ?? []);

const latest: Answer = ({ door }, _request, reply) =>
  writeTree(
    reply,
    [...door.executor.timings.spikes].map(([event, { samples, worst_ms }]) => [
      event,
      ...(samples.at(-1) ?? []),
      worst_ms,
    ]),
  );

const reset: Answer = ({ door }, request, reply) => {
  const { spikes } = door.executor.timings;
  const events = request.count === 2 ? [...spikes.keys()] : request.rest(2).map((event) => event.latin1Slice());
  reply.integer(events.filter((event) => spikes.delete(event)).length);
};

const sub = (name: string, arity: number, summary: string, answer: Answer, since = '2.8.13'): CommandSpec =>
  serverSubcommand(name, since, arity, summary, ['admin', 'loading', 'stale'], answer);

export const latency = withHelp({
  name: 'LATENCY',
  group: 'server',
  since: '2.8.13',
  summary: 'How long this node took to evaluate commands on the keys that it leads.',
  complexity: 'Depends on subcommand.',
  arity: -2,
  flags: [],
  note: 'The events are `command` and `expire-cycle`. Waits for disks and replicas are not timed.',
  subcommands: [
    sub('DOCTOR', 2, 'Sums up the spikes.', doctor),
    sub('GRAPH', 3, 'Draws the spikes of an event.', graph),
    sub('HISTOGRAM', -2, 'Returns the distribution of times by command.', histogram, '7.0.0'),
    sub('HISTORY', 3, 'Returns the spikes of an event.', history),
    sub('LATEST', 2, 'Returns the latest and the worst spike of each event.', latest),
    sub('RESET', -2, 'Forgets spikes.', reset),
  ],
});

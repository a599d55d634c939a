/**
 * HOTKEYS. A key's cost arises on its leader. So on the cluster port each node answers for itself, as in Redis Cluster, and the
 * single-endpoint port passes the command on to all nodes.
 */
import { flag, listOf, optional, recordOf, type TypeOf, text } from '../../../base/shape.ts';
import { ClusterVersion, versionObstacle } from '../../../cluster/cluster-version.ts';
import type { Procedure } from '../../../cluster/transport/rpc.ts';
import { SLOT_COUNT } from '../../../cluster/view.ts';
import { clientErrorText, ErrorText, replyError } from '../protocol/errors.ts';
import { writeTree } from '../protocol/reply-tree.ts';
import { ReplyWriter } from '../protocol/reply-writer.ts';
import { Request } from '../protocol/request.ts';
import type { ClientConnection, DoorServices } from '../server/connection-view.ts';
import { KeyProfile, mergedReports, type ProfileReport, profileReport } from '../stats/key-profile.ts';
import type { CommandSpec } from '../table/command-spec.ts';
import { helpCommand } from '../table/help.ts';
import { profileOptions } from './hotkeys-arguments.ts';

const outcome = recordOf({ isDone: flag, report: optional(profileReport), error: optional(text) });
type Outcome = TypeOf<typeof outcome>;

/** The argument is the command's words, in Latin-1. */
const HOTKEYS: Procedure<readonly string[], Outcome> = {
  name: 'redis-hotkeys',
  argument: listOf(text),
  result: outcome,
};

export function serveHotKeys(door: DoorServices): void {
  door.rpc.serve(HOTKEYS, (words) => {
    try {
      return perform(door, Request.from(words.map((word) => Buffer.from(word, 'latin1'))), true);
    } catch (thrown) {
      const error = clientErrorText(thrown);
      if (error === undefined) throw thrown;
      return { isDone: false, report: undefined, error };
    }
  });
}

/** `follows`: the node that was asked has agreed, so a profile that this one has of its own gives way. */
function perform({ executor: { timings }, clock, prng }: DoorServices, request: Request, follows = false): Outcome {
  const { profile } = timings;
  const isActive = profile?.isActive === true;
  const done = (isDone: boolean, report?: ProfileReport): Outcome => ({ isDone, report, error: undefined });
  switch (request.word(1)) {
    case 'START': {
      const options = profileOptions(request);
      if (isActive && !follows) throw replyError('ERR hotkey tracking session already in progress');
      timings.profile = new KeyProfile(options, clock, prng);
      return done(true);
    }
    case 'STOP':
      profile?.stop();
      return done(isActive);
    case 'RESET':
      if (isActive && !follows) throw replyError('ERR hotkey tracking session in progress, stop tracking first');
      timings.profile = undefined;
      return done(true);
    default:
      return done(false, profile?.report());
  }
}

async function performEverywhere(door: DoorServices, request: Request, own: Outcome): Promise<Outcome[]> {
  const words = Array.from({ length: request.count }, (_, index) => request.string(index));
  const { nodes, self } = door.router.view();
  const others = nodes.filter(({ id, alive }) => alive && id !== self);
  const answers = await Promise.all(others.map(({ id }) => door.rpc.call(id, HOTKEYS, words, door.deadline_ms)));
  const silent = others.find((_, at) => answers[at] === null);
  if (silent !== undefined)
    throw replyError(`TRYAGAIN the node ${silent.name} does not answer; the others have performed the command`);
  return [own, ...answers.filter((answer) => answer !== null)];
}

function write(reply: ReplyWriter, outcomes: readonly Outcome[]): void {
  const [first, ...others] = outcomes.flatMap(({ report }) => report ?? []);
  if (first !== undefined) {
    reply.array(1);
    writeReport(reply, mergedReports(first, others));
  } else if (outcomes.some(({ isDone }) => isDone)) reply.ok();
  else reply.null();
}

function writeReport(reply: ReplyWriter, report: ProfileReport): void {
  const { all, selected, sampled, slots, ratio, byCpu, byNet } = report;
  const [isSelected, isSampled] = [slots !== undefined, slots !== undefined && ratio > 1];
  const numbers: [name: string, value: number, isShown: boolean][] = [
    ['sampled-commands-selected-slots-us', sampled.time_us, isSampled],
    ['all-commands-selected-slots-us', selected.time_us, isSelected],
    ['all-commands-all-slots-us', all.time_us, true],
    ['net-bytes-sampled-commands-selected-slots', sampled.bytes, isSampled],
    ['net-bytes-all-commands-selected-slots', selected.bytes, isSelected],
    ['net-bytes-all-commands-all-slots', all.bytes, true],
    ['collection-start-time-unix-ms', report.started_ms, true],
    ['collection-duration-ms', report.duration_ms, true],
    ['total-cpu-time-user-ms', report.cpuUser_ms, byCpu !== undefined],
    ['total-cpu-time-sys-ms', report.cpuSystem_ms, byCpu !== undefined],
    ['total-net-bytes', sampled.bytes, byNet !== undefined],
  ];
  const shown = numbers.filter(([, , isShown]) => isShown);
  const rankings = Object.entries({ 'by-cpu-time-us': byCpu, 'by-net-bytes': byNet }).filter(([, keys]) => keys);
  reply.map(3 + shown.length + rankings.length);
  const field = (name: string, value: number | number[][]): void => {
    reply.text(name);
    writeTree(reply, value);
  };
  field('tracking-active', Number(report.isActive));
  field('sample-ratio', ratio);
  field('selected-slots', slots === undefined ? [[0, SLOT_COUNT - 1]] : rangesOf(slots));
  for (const [name, value] of shown) field(name, Math.round(value));
  for (const [name, keys = []] of rankings) {
    reply.text(name);
    reply.array(2 * keys.length);
    for (const { key, sum } of keys) {
      reply.bulk(Buffer.from(key, 'latin1'));
      reply.integer(Math.ceil(sum));
    }
  }
}

/** A slot without neighbours stands alone. */
function rangesOf(slots: readonly number[]): number[][] {
  const ranges: number[][] = [];
  for (const slot of slots) {
    const last = ranges.at(-1);
    if (last !== undefined && last.at(-1) === slot - 1) last[1] = slot;
    else ranges.push([slot]);
  }
  return ranges;
}

const shared = {
  group: 'server',
  since: '8.6.0',
  complexity: 'O(1)',
  arity: 2,
  flags: ['admin', 'noscript'],
  tips: ['request_policy:special'],
  answer({ door, kind }: ClientConnection, request: Request, reply: ReplyWriter): void {
    if (kind === 'single') throw replyError(ErrorText.notInMulti);
    write(reply, [perform(door, request)]);
  },
  startsIf: ({ kind }: ClientConnection) => kind === 'single',
  start({ door, resp3 }, request, pending): void {
    const obstacle = versionObstacle(door.router.view(), ClusterVersion.v0_7, 'HOTKEYS on this port');
    if (obstacle !== null) throw replyError(`ERR ${obstacle}`);
    performEverywhere(door, request, perform(door, request)).then(
      (outcomes) => {
        const reply = new ReplyWriter();
        pending.finishMerged(reply, resp3, () => write(reply, outcomes));
      },
      (error: Error) => pending.finishError(error.message),
    );
  },
} as const satisfies Partial<CommandSpec>;

export const hotKeys = {
  name: 'HOTKEYS',
  group: 'server',
  since: '8.6.0',
  summary: 'Finds the keys that cost most.',
  complexity: 'Depends on subcommand.',
  arity: -2,
  flags: [],
  subcommands: [
    {
      ...shared,
      name: 'GET',
      summary: 'Returns the costliest keys of the latest tracking.',
      tips: ['nondeterministic_output', 'request_policy:special', 'response_policy:special'],
    },
    helpCommand(
      'HOTKEYS',
      'server',
      '8.6.0',
      [
        'START METRICS <count> [CPU] [NET] [COUNT <k>] [DURATION <seconds>] [SAMPLE <ratio>] [SLOTS <count> <slot> ...]',
        'Begin to add up the time and the bytes of commands by their keys.',
      ],
      ['GET', 'Return the costliest keys.'],
      ['STOP', 'End the tracking, and keep its result.'],
      ['RESET', 'Forget the result.'],
    ),
    { ...shared, name: 'RESET', summary: 'Forgets the result.' },
    {
      ...shared,
      name: 'START',
      arity: -5,
      summary: 'Begins to add up the cost of each key.',
      note: 'On the single-endpoint port it tracks all nodes, and is refused in a transaction. On the cluster port it tracks the keys that the node leads.',
    },
    { ...shared, name: 'STOP', summary: 'Ends the tracking, and keeps its result.' },
  ],
} as const satisfies CommandSpec;

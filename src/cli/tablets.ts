/** `folkmoot tablets`: who leads which slots, and splits and merges by hand. */

import type { ClusterStatus } from '../admin/cluster-status.ts';
import { count } from '../base/count.ts';
import { FolkmootError } from '../base/errors.ts';
import { adminClient } from './admin-host.ts';
import { type Command, type CommandContext, ExitCode } from './command.ts';
import { cutOffLines, tabletSummary } from './status.ts';
import { left, right, table } from './table.ts';

export const tabletsCommand: Command = {
  name: 'tablets',
  summary: 'show the tablets (shards) and their leaders; split or merge them',
  details:
    'Shows each tablet (a shard of the Redis and CQL data) with its hash slots, leader and replicas, and how far its slowest replica is behind. "tablets split ID [SLOT]" splits a tablet in the middle, or before SLOT. "tablets merge ID" merges it with the tablet that has the next slots. Tablets keep serving clients during both.',
  argument: { name: 'change', description: 'split ID [SLOT], or merge ID', isMany: true, isOptional: true },
  async run(context) {
    const { options, words, print } = context;
    if (words.length > 0) return reshape(context);
    const status = await adminClient(options).formedStatus();
    if (options.json) {
      const { clusterId, tablets, underReplicated } = status;
      print(JSON.stringify({ clusterId, tablets, underReplicated }, undefined, 2));
    } else for (const line of tabletLines(status)) print(line);
    return ExitCode.ok;
  },
};

async function reshape({ options, words, print }: CommandContext): Promise<ExitCode> {
  const [change, tablet = '', slot] = words;
  if (!/^(split \d+( \d+)?|merge \d+)$/.test(words.join(' '))) {
    const cure = 'Write folkmoot tablets split ID [SLOT], or folkmoot tablets merge ID.';
    throw new FolkmootError('OPTION_INVALID', `folkmoot tablets does not understand "${words.join(' ')}"`, cure);
  }
  const client = adminClient(options);
  // A node takes a request for what has been done already as a repetition, and reports it done.
  if ((await client.status()).tablets.every(({ id }) => id !== Number(tablet))) throw gone(tablet);
  for (let said = ''; ;) {
    const progress = await client.reshape(
      tablet,
      change as 'split' | 'merge',
      slot === undefined ? slot : Number(slot),
    );
    const { tablets, waitsFor = '' } = progress;
    if (tablets.length > 0) {
      const how = change === 'split' ? 'split into tablets' : 'merged with the next into tablet';
      print(options.json ? JSON.stringify(progress) : `tablet ${tablet} was ${how} ${tablets.join(' and ')}`);
      return ExitCode.ok;
    }
    if (waitsFor !== said && !options.json) print(`waiting: ${waitsFor}`);
    said = waitsFor;
  }
}

function gone(tablet: string): FolkmootError {
  return new FolkmootError('NOT_FOUND', `there is no tablet ${tablet}`, 'See "folkmoot tablets".');
}

export function tabletLines(status: ClusterStatus): string[] {
  const nameOf = (id: number): string => status.nodes.find((node) => node.id === id)?.name ?? String(id);
  const rows = status.tablets.map(({ id, slots, leader, replicas, lag, term }) => [
    String(id),
    `${slots[0]}-${slots[1]}`,
    leader === 0 ? 'NONE' : nameOf(leader),
    replicas.map(nameOf).join(' '),
    lag === null ? '' : count(lag),
    term === undefined ? '' : count(term),
  ]);
  return [
    ...cutOffLines(status),
    tabletSummary(status),
    '',
    ...table([right('id'), left('slots'), left('leader'), left('replicas'), right('lag'), right('term')], rows),
  ];
}

/** What an operator can do. Each action asks the path that its command asks, so the node's checks are the same. */

import type { NodeStatus, TabletStatus } from '../src/admin/cluster-status.ts';
import type { SqlTransaction } from '../src/admin/console-api.ts';
import { formatAddress } from '../src/base/network.ts';
import type { ReshapeProgress } from '../src/cluster/reshape/reshaper.ts';
import { ApiError, logOut, post } from './api.ts';
import { commandLine, counted } from './format.ts';

const RESHAPE_MS = 60_000;

export type Values = Readonly<Record<string, string>>;

export interface Field {
  readonly name: string;
  readonly label: string;
  readonly type?: 'password' | 'number' | 'lines';
  readonly choices?: readonly (readonly [value: string, label: string])[];
  readonly initial?: string;
  readonly isOptional?: true;
}

export interface Action {
  readonly title: string;
  readonly effect: string;
  readonly fields?: readonly Field[];
  /** Those that depend on what is chosen in `fields`. */
  moreFields?(values: Values): readonly Field[];
  /** For what cannot be undone: it has to be typed. */
  readonly confirmation?: string;
  /** Empty where the command line has none. */
  command(values: Values): string;
  /** Left out: only the command can do it. `run` resolves with what has happened. */
  readonly button?: { readonly verb: string; run(values: Values): Promise<string> };
}

function posting(
  verb: string,
  path: string,
  body: (values: Values) => object,
  done: string,
): NonNullable<Action['button']> {
  return { verb, run: (values) => post(path, body(values)).then(() => done) };
}

function withWarnings(text: string, warnings: readonly string[] = []): string {
  return [text, ...warnings.map((warning) => `Warning: ${warning}.`)].join(' ');
}

function choicesOf(nodes: readonly NodeStatus[]): NonNullable<Field['choices']> {
  return nodes.map(({ id, name }) => [String(id), name]);
}

export function drain({ id, name, drained = false }: NodeStatus): Action {
  const path = `nodes/${id}/drain`;
  if (drained) {
    return {
      title: `Let ${name} lead again`,
      effect: 'It gets its share of leaders back as soon as it has caught up.',
      command: () => commandLine('drain', name, '--undo'),
      button: posting('Undo drain', path, () => ({ undo: true }), `${name} may lead again.`),
    };
  }
  return {
    title: `Drain ${name}`,
    effect:
      'Other nodes take over what it leads, without a gap. Its clients stay connected, and it keeps its replicas.',
    command: () => commandLine('drain', name),
    button: {
      verb: 'Drain',
      run: async () => {
        const { leads, warnings } = await post<{ leads: number; warnings?: string[] }>(path, {});
        if (leads === 0) return withWarnings(`${name} is drained.`, warnings);
        throw new ApiError(
          'CONFLICT',
          `${name} still leads ${counted(leads, 'tablet')}`,
          withWarnings('See the overview before you stop it.', warnings),
        );
      },
    },
  };
}

/** `self` serves this console. */
export function removeNode({ id, name }: NodeStatus, self: number): Action {
  const removal = { title: `Remove ${name}`, command: () => commandLine('remove', name) };
  if (id === self) {
    const effect = `${name} serves this console, and could not tell of its own end. Use the console of another node, or this command.`;
    return { ...removal, effect };
  }
  return {
    ...removal,
    effect:
      'Its replicas move to other nodes, or are given up where none is free. It then ends, and cannot come back with its data folder.',
    confirmation: name,
    button: posting('Remove', `nodes/${id}/remove`, () => ({}), `${name} is leaving; the overview shows the moves.`),
  };
}

/** The new node gets the doors of the one that it joins, and a zone if that has one. */
export function addNode({ host, ports, zone }: NodeStatus, hasTls: boolean): Action {
  const hasZone = zone !== undefined && zone !== '' && zone !== 'default';
  return {
    title: 'Add a node',
    effect:
      'Give the new machine the certificates or the secret of the cluster, and run this on it. Replicas move to it by themselves.',
    fields: [
      { name: 'host', label: 'Its address', initial: '10.0.0.4' },
      ...(hasZone ? [{ name: 'zone', label: 'Its zone', initial: zone }] : []),
    ],
    command: (values) =>
      commandLine(
        'start',
        '--data=/var/lib/folkmoot',
        `--listen=${values['host']}`,
        `--join=${formatAddress(host, ports.peer)}`,
        ...(hasZone ? [`--zone=${values['zone']}`] : []),
        ...(hasTls ? ['--tls-dir=/etc/folkmoot/tls'] : []),
        ...(ports.postgres ? ['--postgres=on'] : []),
        ...(ports.sentinel ? [`--sentinel-port=${ports.sentinel}`] : []),
      ),
  };
}

export function moveLeader({ id }: TabletStatus, candidates: readonly NodeStatus[]): Action {
  return {
    title: `Move the leader of tablet ${id}`,
    effect: 'Another replica takes over without a gap. The cluster may move it back to keep leaders even.',
    fields: [{ name: 'node', label: 'New leader', choices: choicesOf(candidates) }],
    command: ({ node }) =>
      `curl -d '{"node": ${Number(node)}}' ${new URL(`api/tablets/${id}/transfer`, location.href)}`,
    button: posting(
      'Move',
      `tablets/${id}/transfer`,
      ({ node }) => ({ node: Number(node) }),
      `Tablet ${id} has its new leader.`,
    ),
  };
}

export function split({ id }: Pick<TabletStatus, 'id'>): Action {
  return {
    title: `Split tablet ${id}`,
    effect:
      'It becomes two tablets with half of its slots each, while it serves. They can have their leaders on different nodes.',
    command: () => commandLine('tablets', 'split', id),
    button: { verb: 'Split', run: async () => `It is now the tablets ${(await reshape(id, 'split')).join(' and ')}.` },
  };
}

export function merge({ id }: TabletStatus, next: TabletStatus): Action {
  return {
    title: `Merge the tablets ${id} and ${next.id}`,
    effect: 'They become one, while they serve. Where their replicas are on different nodes, those are moved first.',
    command: () => commandLine('tablets', 'merge', id),
    button: { verb: 'Merge', run: async () => `They are now tablet ${(await reshape(id, 'merge')).join('')}.` },
  };
}

/** The node answers after a while with what it waits for, and is to be asked again. */
async function reshape(tablet: number, change: 'split' | 'merge'): Promise<readonly number[]> {
  const end_ms = performance.now() + RESHAPE_MS;
  for (;;) {
    const { tablets, waitsFor } = await post<ReshapeProgress>(`tablets/${tablet}/${change}`, {});
    if (tablets.length > 0) return tablets;
    if (performance.now() > end_ms)
      throw new ApiError('TIMED_OUT', `it still waits: ${waitsFor}`, 'Ask again to go on.');
  }
}

export function setReplicationFactor(current: number): Action {
  return {
    title: 'Change the replication factor',
    effect:
      'Replicas are copied or given up in the background. With fewer than three, the loss of one node stops tablets.',
    fields: [{ name: 'factor', label: 'Replicas of each tablet', type: 'number', initial: String(current) }],
    command: ({ factor = '' }) => commandLine('replication-factor', factor),
    button: posting(
      'Change',
      'replication-factor',
      ({ factor }) => ({ factor: Number(factor) }),
      'The factor is stored; the replicas follow.',
    ),
  };
}

function pgCommand(group: number, ...words: string[]): string {
  return commandLine('pg', ...words) + (group === 1 ? '' : ` --group=${group}`);
}

export function switchOver(standbys: readonly NodeStatus[], group = 1): Action {
  return {
    title: 'Switch the primary of PostgreSQL',
    effect: 'New transactions wait until a standby has taken over. Those that stay open for too long are ended.',
    fields: [
      { name: 'node', label: 'New primary', choices: [['0', 'The best standby'], ...choicesOf(standbys)] },
      {
        name: 'force',
        label: 'If it lacks a replication slot or an extension',
        choices: [
          ['no', 'Refuse, after waiting for slots'],
          ['yes', 'Go on without (--force)'],
        ],
      },
    ],
    command: ({ node, force }) => {
      const named = standbys.filter(({ id }) => id === Number(node)).map(({ name }) => name);
      return pgCommand(group, 'switchover', ...named, ...(force === 'yes' ? ['--force'] : []));
    },
    button: {
      verb: 'Switch over',
      run: async ({ node, force }) => {
        const body = { node: Number(node), group, force: force === 'yes' };
        const { warnings } = await post<{ warnings?: string[] }>('postgres/switchover', body);
        return withWarnings('PostgreSQL has its new primary.', warnings);
      },
    },
  };
}

export function setReaders(current: number, group = 1): Action {
  return {
    title: 'Change the number of readers',
    effect:
      'Readers are further servers for the read port, on nodes that have none yet. They are copied or let go in the background.',
    fields: [{ name: 'count', label: 'Readers', type: 'number', initial: String(current) }],
    command: ({ count = '' }) => pgCommand(group, 'readers', count),
    button: posting(
      'Change',
      'postgres/readers',
      ({ count }) => ({ count: Number(count), group }),
      'The number is stored; the servers follow.',
    ),
  };
}

export function setPostgres(initialName = '', initialValue = '', group = 1): Action {
  return {
    title: 'Change a setting of PostgreSQL',
    effect: 'It applies to all servers of the group. An empty value returns to the default of PostgreSQL.',
    fields: [
      { name: 'name', label: 'Setting', initial: initialName },
      { name: 'value', label: 'Value', initial: initialValue, isOptional: true },
    ],
    command: ({ name, value }) =>
      value ? pgCommand(group, 'set', name || 'NAME', value) : pgCommand(group, 'reset', name || 'NAME'),
    button: {
      verb: 'Change',
      async run({ name, value }) {
        const { afterRestart, isChanged } = await post<{ afterRestart: string[]; isChanged: boolean }>('postgres/set', {
          name,
          value: value || null,
          group,
        });
        if (!isChanged) return `Nothing was changed: ${name} is not among the settings that were changed here.`;
        return afterRestart.length === 0
          ? `${name} is changed.`
          : `${afterRestart.join(', ')} will change when you run folkmoot pg restart.`;
      },
    },
  };
}

export const backUpNow: Action = {
  title: 'Back up',
  effect: 'The cluster takes its next full backup now, to the target of --backup-to. It serves meanwhile.',
  command: () => 'folkmoot backup --now',
  button: {
    verb: 'Back up',
    run: async () =>
      `${(await post<{ node: string }>('full-backup', {})).node} has begun. This page names the backup when it is complete.`,
  },
};

export const backUpByHand: Action = {
  title: 'Back up',
  effect:
    'The nodes have no target for backups. Start them with --backup-to, and this button takes one; or run this command, which writes where it runs.',
  fields: [{ name: 'target', label: 'Folder or s3:// address', initial: '/backups/folkmoot' }],
  command: ({ target = '' }) => commandLine('backup', target, `--host=${location.host}`),
};

const PASSWORD: Field = { name: 'password', label: 'New password', type: 'password' };

export const addUser: Action = {
  title: 'Add a user',
  effect:
    'The user can log in at every door. Rights to data are given there: GRANT in SQL and CQL, ACL SETUSER in Redis.',
  fields: [
    { name: 'name', label: 'Name' },
    PASSWORD,
    {
      name: 'kind',
      label: 'Kind',
      choices: [
        ['user', 'User'],
        ['superuser', 'Superuser'],
      ],
    },
  ],
  command: ({ name, kind }) => commandLine('user', 'add', name || 'NAME', ...(kind === 'superuser' ? [kind] : [])),
  button: posting(
    'Add',
    'users',
    ({ name, password, kind }) => ({ do: 'add', name, password, superuser: kind === 'superuser' }),
    'The user is added.',
  ),
};

export function changePassword(name: string, isOwn: boolean): Action {
  return {
    title: `Change the password of ${name}`,
    effect: 'The old one stops working at every door, and the user is logged out of all consoles.',
    fields: [PASSWORD],
    command: () => commandLine('user', 'passwd', name),
    button: {
      verb: 'Change',
      async run({ password }) {
        await post('users', { do: 'passwd', name, password });
        if (isOwn) logOut('Your password is changed. Log in with the new one.');
        return `${name} has another password.`;
      },
    },
  };
}

export function changeMembership(name: string, roles: readonly string[]): Action {
  return {
    title: `Change the roles of ${name}`,
    effect: 'A member of a role has its rights. A member of a superuser is one.',
    fields: [
      {
        name: 'do',
        label: 'Change',
        choices: [
          ['grant', 'Grant'],
          ['revoke', 'Revoke'],
        ],
      },
      { name: 'role', label: 'Role', choices: roles.map((role) => [role, role]) },
    ],
    command: (values) => commandLine('user', values['do'] ?? '', values['role'] ?? '', name),
    button: {
      verb: 'Change',
      async run(values) {
        const { isChanged } = await post<{ isChanged: boolean }>('users', { ...values, name });
        if (isChanged) return `The roles of ${name} are changed.`;
        const state = values['do'] === 'grant' ? 'already has' : 'was not granted';
        return `Nothing was changed: ${name} ${state} the role ${values['role']}.`;
      },
    },
  };
}

export function removeUser(name: string): Action {
  return {
    title: `Remove ${name}`,
    effect: 'Its sessions end at every door, and its rights are gone for good.',
    confirmation: name,
    command: () => commandLine('user', 'remove', name),
    button: posting('Remove', 'users', () => ({ do: 'remove', name }), `${name} is removed.`),
  };
}

export function endTransaction({ node, backendPid, startedAt_us, user, database }: SqlTransaction): Action {
  return {
    title: 'End the transaction',
    effect: `The transaction of ${user} in the database ${database} (${node}, pid ${backendPid}) is rolled back unless it has begun to commit, and its client is disconnected.`,
    confirmation: 'end',
    command: () => '',
    button: {
      verb: 'End',
      async run() {
        const { isEnded } = await post<{ isEnded: boolean }>('console/end-transaction', {
          node,
          backendPid,
          startedAt_us,
        });
        return isEnded ? 'The transaction is ended.' : 'Nothing was done: it is over, or is being committed.';
      },
    },
  };
}

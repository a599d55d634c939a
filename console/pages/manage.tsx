/** The actions on nodes, PostgreSQL, users and backups. Those on a tablet are beside the map. */

import { type PostgresGroupStatus, postgresGroupsOf } from '../../src/admin/cluster-status.ts';
import { machinesOf } from '../../src/admin/machine-status.ts';
import type { UserRow } from '../../src/cluster/access/users.ts';
import * as actions from '../actions.ts';
import { get } from '../api.ts';
import { nameOf, stateOf, useCluster } from '../cluster.ts';
import { changeSetting, type DoorSetting, loadSettings } from '../door-settings.ts';
import { counted, moment, NOTHING, size } from '../format.ts';
import { useLoaded } from '../hooks.ts';
import { ActionButton, Badge, Card, isRefusal, Loading, NodeLink, Problem, Refusal } from '../parts/basics.tsx';
import { PendingSettings } from '../parts/pending-settings.tsx';
import { Table } from '../parts/table.tsx';
import { lacksRedisRight } from './data/queries.ts';

const BACKUP_STATES = {
  ok: 'is on time',
  starting: 'has just been started',
  copying: 'is still copying',
  failing: 'is failing; the overview says why',
  'history-lost': 'has lost its history; the overview says what to do',
  unknown: 'cannot be judged from this node',
} as const;

export function ManagePage() {
  const { live, mayChange, session } = useCluster();
  const { replicationFactor = 3 } = live.status;
  return (
    <>
      {!mayChange && (
        <p class="notice warning">{session.user} is not a superuser, and can look but not change anything.</p>
      )}
      <Nodes />
      <div class="row">
        <Card
          title="Replication"
          tools={<ActionButton label="Change factor" action={actions.setReplicationFactor(replicationFactor)} />}
        >
          <p>Each tablet is to have {counted(replicationFactor, 'replica')}.</p>
        </Card>
        <Card
          title="Backup"
          tools={
            <ActionButton label="Back up" action={live.hasBackupSchedule ? actions.backUpNow : actions.backUpByHand} />
          }
        >
          <p>
            {live.lastBackup_ms === null
              ? 'No backup has been made.'
              : `The newest restore point is of ${moment(live.lastBackup_ms)}, in the backup ${live.lastFullBackup}.`}
          </p>
          {live.backupSchedules?.map(({ target, endpoint, state, damage }) => (
            <p key={`${endpoint} ${target}`}>
              The backup to {target} {BACKUP_STATES[damage === null ? state : 'history-lost']}.
            </p>
          ))}
        </Card>
      </div>
      {postgresGroupsOf(live.status).map((group) => (
        <Postgres key={group.id} postgres={group} />
      ))}
      <div class="row">
        <DoorSettings />
        <Users />
      </div>
    </>
  );
}

function Nodes() {
  const { live } = useCluster();
  const nodes = machinesOf(live.status.nodes);
  const own = nodes.find(({ processes }) => processes.some(({ id }) => id === live.status.self));
  const self = own?.id ?? live.status.self;
  return (
    <Card title="Nodes" tools={own && <ActionButton label="Add a node" action={actions.addNode(own, live.hasTls)} />}>
      <Table
        label="Nodes"
        rows={nodes}
        columns={[
          ['Node', ({ id, name }) => <NodeLink id={id} name={name} />, undefined, ({ name }) => name],
          ['State', (node) => <Badge {...stateOf(node, live)} />, undefined, (node) => stateOf(node, live).text],
          [
            'Actions',
            (node) => (
              <div class="tools">
                {node.alive && (
                  <ActionButton
                    label={node.drained ? 'Undo drain' : 'Drain'}
                    about={node.name}
                    action={actions.drain(node)}
                  />
                )}
                {!node.leaving && (
                  <ActionButton label="Remove" about={node.name} action={actions.removeNode(node, self)} />
                )}
              </div>
            ),
            'buttons',
          ],
        ]}
      />
    </Card>
  );
}

function Postgres({
  postgres: { id: group, primary, servers, settings, readersWanted = 0 },
}: {
  readonly postgres: PostgresGroupStatus;
}) {
  const { live } = useCluster();
  const standbys = live.status.nodes.filter(
    ({ id, alive }) => alive && servers.some(({ node, role }) => node === id && role === 'standby'),
  );
  const tools = (
    <>
      {standbys.length > 0 && <ActionButton label="Switch over" action={actions.switchOver(standbys, group)} />}
      <ActionButton label="Readers" action={actions.setReaders(readersWanted, group)} />
      <ActionButton label="Change a setting" action={actions.setPostgres('', '', group)} />
    </>
  );
  const rows = Object.entries(settings);
  return (
    <Card title={live.status.postgresGroups ? `PostgreSQL, group ${group}` : 'PostgreSQL'} tools={tools}>
      <p>
        {primary === 0 ? 'There is no primary.' : `The primary is ${nameOf(live, primary)}.`}{' '}
        {rows.length === 0 && 'No setting has been changed.'}
      </p>
      <PendingSettings servers={servers} />
      {rows.length > 0 && (
        <Table
          label="Settings of PostgreSQL"
          rows={rows}
          columns={[
            ['Setting', ([name]) => name, 'code'],
            ['Value', ([, value]) => value, 'code'],
            [
              'Actions',
              ([name, value]) => (
                <ActionButton label="Change" about={name} action={actions.setPostgres(name, value, group)} />
              ),
              'buttons',
            ],
          ]}
        />
      )}
    </Card>
  );
}

function settingText({ name, value }: DoorSetting): string {
  if (name !== 'maxmemory') return value || NOTHING;
  return value === '0' ? 'no limit' : size(Number(value));
}

function DoorSettings() {
  const { value: settings, error, reload } = useLoaded('settings', loadSettings);
  return (
    <Card title="Settings of Redis and CQL">
      {isRefusal(error) || lacksRedisRight(error) ? (
        <Refusal>These settings are shown to superusers, and to users who may run CONFIG GET.</Refusal>
      ) : (
        <Problem error={error} />
      )}
      {settings === undefined && error === undefined && <Loading />}
      {settings && (
        <Table
          label="Settings of Redis and CQL"
          rows={settings}
          columns={[
            ['Setting', ({ name }) => name, 'code'],
            ['Value', settingText, 'code'],
            [
              'Actions',
              (setting) => <ActionButton label="Change" about={setting.name} action={changeSetting(setting, reload)} />,
              'buttons',
            ],
          ]}
        />
      )}
    </Card>
  );
}

function Users() {
  const { session } = useCluster();
  const { value: users, error } = useLoaded('users', () => get<readonly UserRow[]>('users'), 2_000);
  const buttons = ({ name }: UserRow) => (
    <div class="tools">
      <ActionButton label="Password" about={name} action={actions.changePassword(name, name === session.user)} />
      <ActionButton
        label="Roles"
        about={name}
        action={actions.changeMembership(name, users?.map((role) => role.name).filter((role) => role !== name) ?? [])}
      />
      <ActionButton label="Remove" about={name} action={actions.removeUser(name)} />
    </div>
  );
  return (
    <Card title="Users" tools={<ActionButton label="Add a user" action={actions.addUser} />}>
      {isRefusal(error) ? <Refusal>Users are shown to superusers only.</Refusal> : <Problem error={error} />}
      {users === undefined && error === undefined && <Loading />}
      {users !== undefined && !isRefusal(error) && (
        <Table
          label="Users"
          rows={users}
          empty="There are none: whoever can connect may do everything."
          columns={[
            ['Name', (user) => <UserName user={user} />, undefined, ({ name }) => name],
            ['Actions', buttons, 'buttons'],
          ]}
        />
      )}
    </Card>
  );
}

function UserName({ user }: { readonly user: UserRow }) {
  const { name, superuser, login, hasPassword, overlapping, memberOf, certificate, networks } = user;
  const facts = [
    superuser ? 'Superuser' : login ? 'User' : 'Role',
    login && !hasPassword && certificate?.withPassword !== false && 'no password',
    overlapping !== undefined && `${overlapping} passwords overlap`,
    certificate && `needs the certificate "${certificate.name}"${certificate.withPassword ? ' and a password' : ''}`,
    networks && `only from ${networks.join(' or ')}`,
    memberOf.length > 0 && `member of ${memberOf.join(', ')}`,
  ];
  return (
    <p class="user">
      <strong>{name === name.trim() ? name : JSON.stringify(name)}</strong>{' '}
      <span class="muted">{facts.filter(Boolean).join(', ')}</span>
    </p>
  );
}

import { describe, expect, test } from 'vitest';
import { ANNOUNCE_OPTIONS } from './options/announce-options.ts';
import { BACKUP_OPTIONS } from './options/backup-options.ts';
import { TARGET_OPTIONS } from './options/backup-target-options.ts';
import { CLUSTER_OPTIONS } from './options/cluster-options.ts';
import { COMMAND_OPTIONS } from './options/command-options.ts';
import { HAPROXY_OPTIONS } from './options/haproxy-options.ts';
import { LIMIT_OPTIONS } from './options/limit-options.ts';
import { LOGGING_OPTIONS } from './options/logging-options.ts';
import { NODE_OPTIONS } from './options/node-options.ts';
import { PORT_OPTIONS } from './options/port-options.ts';
import { SECURITY_OPTIONS } from './options/security-options.ts';
import { STANDBY_OPTIONS } from './options/standby-options.ts';
import { TIMING_OPTIONS } from './options/timing-options.ts';
import { UP_OPTIONS } from './options/up-options.ts';
import { environmentName, optionList, optionsOf } from './options.ts';

const GROUPS = [
  NODE_OPTIONS,
  ANNOUNCE_OPTIONS,
  CLUSTER_OPTIONS,
  SECURITY_OPTIONS,
  PORT_OPTIONS,
  TIMING_OPTIONS,
  LIMIT_OPTIONS,
  LOGGING_OPTIONS,
  COMMAND_OPTIONS,
  HAPROXY_OPTIONS,
  BACKUP_OPTIONS,
  TARGET_OPTIONS,
  STANDBY_OPTIONS,
  UP_OPTIONS,
];

describe('the option table', () => {
  test.each(optionList)('%s has a default within its bounds', (_name, spec) => {
    if (spec.type === 'integer' || spec.type === 'bytes') {
      expect(spec.default).toBeGreaterThanOrEqual(spec.min);
      expect(spec.default).toBeLessThanOrEqual(spec.max);
    }
    if (spec.type === 'choice') expect(spec.choices).toContain(spec.default);
  });

  test.each(optionList)('%s is named in lower case and described in sentences', (name, spec) => {
    expect(name).toMatch(/^[a-z]+\d*(-[a-z]+\d*)*$/);
    expect(spec.description).toMatch(/[.]$/);
    expect(spec.commands.length).toBeGreaterThan(0);
  });

  test('up takes every option of a node except who and where it is, and the details of its backup', () => {
    const up = new Set(optionsOf('up').map(([name]) => name));
    const missing = optionsOf('start').filter(([name]) => !up.has(name));
    expect(missing.map(([name]) => name)).toEqual([
      'name',
      'zone',
      'listen',
      'announce',
      'announce-redis-port',
      'announce-redis-single-port',
      'announce-cql-port',
      'announce-postgres-port',
      'announce-postgres-read-port',
      'announce-admin-port',
      'announce-sentinel-port',
      'announce-peer-port',
      'join',
      'auto-init',
      'superuser',
      'superuser-password',
      'superuser-password-file',
      'tls-dir',
      'peer-secret',
      'peer-tls',
      'local-users',
      'process-number',
      'supervised',
    ]);
  });

  test('an option is in one group', () => {
    expect(optionList.map(([name]) => name)).toEqual(GROUPS.flatMap((group) => Object.keys(group)));
  });

  test('names of environment variables follow from the names of options', () => {
    expect(environmentName('redis-single-port')).toBe('FOLKMOOT_REDIS_SINGLE_PORT');
  });
});

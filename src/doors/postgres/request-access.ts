/**
 * What the gateway decides by itself, before PostgreSQL hears of it: the packets that begin a connection, and statements that it does not pass
 * on. Everything else is PostgreSQL's to allow. docs/reference/permissions.md is written from this, and a test runs through all of it.
 */
import type { StartupCode } from './protocol/codes.ts';

export interface RequestAccess {
  readonly what: string;
  readonly who: 'everybody' | 'users' | 'nobody';
  readonly remark: string;
}

/** A packet without an entry is an error of types. */
export const PACKET_ACCESS: Readonly<Record<keyof typeof StartupCode, RequestAccess>> = {
  tls: { what: 'SSLRequest', who: 'everybody', remark: 'refused without certificates' },
  gss: { what: 'GSSENCRequest', who: 'everybody', remark: 'always refused' },
  cancel: {
    what: 'CancelRequest',
    who: 'everybody',
    remark: 'who has the key that the session was given; no answer either way',
  },
  protocol3: {
    what: 'StartupMessage',
    who: 'users',
    remark: 'with a password (SCRAM-SHA-256, or MD5 for a role with such a hash)',
  },
};

export interface StatementRefusal extends RequestAccess {
  /** SQLSTATE. */
  readonly code: string;
  /** Statements, all of which are refused; or settings of the start-up packet. */
  readonly examples: readonly string[];
}

const CLUSTER_SETS = 'the cluster sets it';

export const REFUSALS: readonly StatementRefusal[] = [
  {
    what: 'a connection for physical replication',
    who: 'nobody',
    remark: 'the cluster makes its own standbys',
    code: '0A000',
    examples: ['replication=true'],
  },
  {
    what: "`ALTER SYSTEM` for settings that are commands, code, files or the cluster's own",
    who: 'nobody',
    remark: CLUSTER_SETS,
    code: '55P02',
    examples: ["ALTER SYSTEM SET archive_command = 'true'", "ALTER SYSTEM SET primary_conninfo = ''"],
  },
  {
    what: '`ALTER SYSTEM` for all other settings',
    who: 'nobody',
    remark: 'superusers of the cluster by `folkmoot pg set`',
    code: '55P02',
    examples: ['ALTER SYSTEM SET max_connections = 50', "ALTER SYSTEM SET work_mem = '5MB'"],
  },
  {
    what: '`DROP DATABASE postgres`, or another name for it',
    who: 'nobody',
    remark: 'the nodes use it',
    code: '55006',
    examples: ['DROP DATABASE postgres', 'ALTER DATABASE postgres RENAME TO other'],
  },
  {
    what: '`ALTER ROLE postgres` that ends its log-in, its rights or its name',
    who: 'nobody',
    remark: 'the nodes use it',
    code: '55006',
    examples: ['ALTER ROLE postgres NOLOGIN', 'ALTER ROLE postgres NOSUPERUSER'],
  },
];

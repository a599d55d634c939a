/**
 * The environment of the program behind `folkmoot up --`. Whatever could lead it to another database is overwritten or removed.
 * Overwriting is the safer of the two, since loaders of `.env` files fill in what is missing.
 */
import { environmentName } from '../../base/options.ts';
import { LOCAL_SUPERUSERS } from '../../cluster/access/first-users.ts';
import type { ClusterUrls } from '../../testing/urls.ts';

type Environment = Readonly<Record<string, string | undefined>>;

/** Those of libpq and its imitators that choose a server, a login or a session. A bare `PG.*` would also take PGP_KEY. */
const LIBPQ =
  /^PG(HOST.*|PORT|DATABASE|USER.*|PASS.*|SERVICE.*|SYSCONFDIR|OPTIONS|SSL.*|REQUIRE.*|CHANNELBINDING|GSS.*|KRB.*|OAUTH.*|TARGETSESSIONATTRS|LOADBALANCEHOSTS|M(IN|AX)PROTOCOLVERSION|CLUSTER)$/;
/** The usual names for the parts of an address or a login, also behind a prefix, as in SPRING_DATA_REDIS_HOST. */
const PART =
  /(^|_)(DATABASE|DATASOURCE|DB|PG|POSTGRES(QL)?|REDIS(CLI)?|VALKEY(CLI)?|CASSANDRA|CQL(SH)?|SCYLLA)_((READ|REPLICA|CLUSTER|SENTINEL|TLS)_)?(UR[IL]S?|DSN|HOST(S|NAME)?|ADDR(ESS)?|SERVERS?|NODES|CONTACT_?POINTS|SOCKET|PORT|USER(NAME)?|PASS(WORD)?|AUTH|DB|DATABASE|NAME|CONNECTION_STRING)$/;
/** A value that is the address of such a server, whatever its name: CELERY_BROKER_URL, or Prisma's DIRECT_URL. */
const ADDRESS = /^(jdbc:|r2dbc:)?(\w+\+)?(postgres(ql)?|postgis|rediss?|valkeys?|sentinel|cassandras?)([+-]\w+)?:\/\//i;

/** The variables that lead to a cluster. `authority`: the path of its ca.crt. */
export function variablesOf(urls: ClusterUrls, authority: string | undefined): Record<string, string> {
  const [sql, redis, cql] = [new URL(urls.postgres), new URL(urls.redis), new URL(urls.cql)];
  return {
    DATABASE_URL: urls.postgres,
    DATABASE_READ_URL: urls.postgresRead,
    PGHOST: sql.hostname,
    PGPORT: sql.port,
    PGUSER: sql.username,
    PGPASSWORD: sql.password,
    PGDATABASE: sql.pathname.slice(1),
    PGSSLMODE: String(sql.searchParams.get('sslmode')),
    REDIS_URL: urls.redis,
    REDIS_CLUSTER_URL: urls.redisCluster,
    REDIS_HOST: redis.hostname,
    REDIS_PORT: redis.port,
    CASSANDRA_URL: urls.cql,
    CASSANDRA_HOST: cql.hostname,
    CASSANDRA_PORT: cql.port,
    CASSANDRA_USER: cql.username,
    CASSANDRA_PASSWORD: cql.password,
    CQLSH_HOST: cql.hostname,
    CQLSH_PORT: cql.port,
    [environmentName('host')]: new URL(urls.admin).host,
    [environmentName('user')]: LOCAL_SUPERUSERS[0],
    [environmentName('password')]: LOCAL_SUPERUSERS[0],
    ...(authority !== undefined && { PGSSLROOTCERT: authority, [environmentName('ca')]: authority }),
  };
}

/** `removed` names what the program does not get, without Folkmoot's own options, which were meant for `up`. */
export function programEnvironment(
  inherited: Environment,
  own: Readonly<Record<string, string>>,
): { environment: Environment; removed: string[] } {
  const others = Object.entries(inherited).filter(([name]) => !(name in own) && !name.startsWith('FOLKMOOT_'));
  const misleads = ([name, value = '']: (typeof others)[number]): boolean =>
    LIBPQ.test(name) || PART.test(name.toUpperCase()) || ADDRESS.test(value);
  return {
    environment: { ...Object.fromEntries(others.filter((entry) => !misleads(entry))), ...own },
    removed: others.filter(misleads).map(([name]) => name),
  };
}

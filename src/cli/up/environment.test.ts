import { expect, test } from 'vitest';
import { NO_PORTS } from '../../base/ports.ts';
import { urlsOf } from '../../testing/urls.ts';
import { programEnvironment, variablesOf } from './environment.ts';

const own = variablesOf(urlsOf({ host: '127.1.2.1', ports: { ...NO_PORTS, redisSingle: 7 } }, undefined), undefined);

test.each([
  ...[
    'PGHOSTADDR',
    'PGSERVICE',
    'PGSERVICEFILE',
    'PGPASSFILE',
    'PGOPTIONS',
    'PGSSLROOTCERT',
    'PGUSERNAME',
    'PGCLUSTER',
  ],
  ...['TEST_DATABASE_URL', 'DB_HOST', 'POSTGRES_PASSWORD', 'REDISCLI_AUTH', 'REDIS_PASSWORD', 'database_url'],
  ...['SPRING_DATASOURCE_URL', 'SPRING_DATA_REDIS_CLUSTER_NODES', 'CASSANDRA_CONTACT_POINTS'],
])('%s is removed, and named', (name) => {
  expect(programEnvironment({ [name]: 'real' }, own)).toEqual({ environment: own, removed: [name] });
});

test.each(['postgres://db/x', 'postgresql+psycopg://db', 'jdbc:postgresql://db', 'rediss://db', 'redis+sentinel://db'])(
  'a variable of any name is removed for its value %s',
  (value) => expect(programEnvironment({ BROKER: value }, own).removed).toEqual(['BROKER']),
);

test('other variables stay, and the options of Folkmoot go without a word', () => {
  const others = { PATH: '/bin', PGP_KEY: 'k', PGTZ: 'UTC', DATABASE_POOL_SIZE: '3', MONGODB_URL: 'mongodb://m' };
  const inherited = { ...others, FOLKMOOT_CONFIG: '/etc/real.json', REDIS_URL: 'redis://real' };
  expect(programEnvironment(inherited, own)).toEqual({ environment: { ...others, ...own }, removed: [] });
});

test("without SQL, drivers are not left to find the machine's own server", () => {
  expect(own).toMatchObject({
    PGHOST: '127.1.2.1',
    PGPORT: '1',
    DATABASE_URL: expect.stringContaining('127.1.2.1:1/'),
  });
});

/** What databases in production have and a fresh one lacks: extensions, default privileges and a monitoring role. */
import { hasExtension } from './probes.ts';

/** Chosen by the test project (vitest.config.ts). A build of PostgreSQL gets those extensions that it has. */
export const isFurnished = process.env['TEST_POSTGRES_FURNISHED'] === '1';

export function furnishedSettings(): string {
  const libraries = ['pg_stat_statements', 'pg_cron'].filter(hasExtension);
  return `shared_preload_libraries = '${libraries.join(',')}'\ncron.use_background_workers = on\n`;
}

/** `run`: as the superuser. Databases that a test makes get it all from their template. */
export function furnish(run: (sql: string, database: string) => void): void {
  const create = (...names: string[]): string =>
    names
      .filter(hasExtension)
      .map((name) => `CREATE EXTENSION ${name};`)
      .join(' ');
  run(`CREATE ROLE monitoring IN ROLE pg_monitor; ${create('pg_cron')}`, 'postgres');
  for (const database of ['postgres', 'template1']) {
    // The last statement leaves the tests' own functions callable, but not those that the gateway puts into pg_catalog.
    run(
      `${create('postgis', 'vector', 'pg_stat_statements')}
      ALTER DEFAULT PRIVILEGES GRANT SELECT ON TABLES TO monitoring;
      ALTER DEFAULT PRIVILEGES REVOKE EXECUTE ON FUNCTIONS FROM PUBLIC;
      ALTER DEFAULT PRIVILEGES IN SCHEMA public GRANT EXECUTE ON FUNCTIONS TO PUBLIC;`,
      database,
    );
  }
}

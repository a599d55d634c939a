/** After schema changes under load: whether an index finds what a full scan finds. */
import type { CqlSession } from './cql-session.ts';
import { INDEX_OF_REGISTERS, REGISTERS } from './workloads/cql-tables.ts';

const LANES = 32;
/** Each CREATE INDEX waits five seconds for the build, which a busy machine can miss. */
const BUILD_WAITS_MAX = 18;

/** Resolves with the differences in words. */
export async function compareIndex(
  session: CqlSession,
): Promise<{ readonly compared: number; readonly differences: string[] }> {
  await buildIndex(session);
  const byValue = new Map<string, string[]>();
  for (const { k, v } of await session.execute(`SELECT k, v FROM ${REGISTERS}`)) {
    if (v === null || v === undefined) continue;
    const keys = byValue.get(String(v)) ?? [];
    byValue.set(String(v), keys);
    keys.push(String(k));
  }
  const differences: string[] = [];
  const values = [...byValue];
  let next = 0;
  const lane = async (): Promise<void> => {
    for (let entry = values[next++]; entry !== undefined; entry = values[next++]) {
      const [value, keys] = entry;
      const rows = await session.execute(`SELECT k FROM ${REGISTERS} WHERE v = ?`, value);
      const found = rows
        .map(({ k }) => String(k))
        .sort()
        .join(', ');
      const expected = keys.sort().join(', ');
      if (found !== expected)
        differences.push(`v = ${value}: the index finds ${found || 'nothing'}, the table has ${expected}`);
    }
  };
  await Promise.all(Array.from({ length: LANES }, lane));
  return { compared: values.length, differences };
}

/** It is there already, unless the run had no schema change. */
async function buildIndex(session: CqlSession): Promise<void> {
  const name = INDEX_OF_REGISTERS.slice(INDEX_OF_REGISTERS.indexOf('.') + 1);
  for (let waits = 0; waits < BUILD_WAITS_MAX; waits += 1) {
    await session.execute(`CREATE INDEX IF NOT EXISTS ${name} ON ${REGISTERS} (v)`);
    const built = await session.execute('SELECT index_name FROM system."IndexInfo"');
    if (built.some(({ index_name }) => String(index_name) === name)) return;
  }
  throw new Error(`the index ${name} is still not built`);
}

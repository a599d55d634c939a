import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { PACKAGED_POSTGRES } from '../../../test/support/probes.ts';
import { needs } from '../../../test/support/programs.ts';
import { readOrderedValues, readReplayed } from './control-file.ts';
import { binaries, oneValue, PATIENCE, until, useServers } from './postgres.test-support.ts';

for (const { name, programs } of [{ name: 'the PostgreSQL of the system', programs: binaries }, ...PACKAGED_POSTGRES]) {
  describe.skipIf(programs === null)(`the control file of ${name}${needs(programs !== null, 'it')}`, PATIENCE, () => {
    const rig = useServers(programs);

    test('says what the server has said, and is refused when its layout is unknown', async () => {
      const primary = await rig.primary('a');
      const standby = await rig.standby('b', primary);
      const data = join(rig.folder, 'b', 'data');
      const values = await readOrderedValues(data);
      expect(values.size).toBe(4);
      for (const [name, value] of values) expect(await oneValue(primary, `SHOW ${name}`), name).toBe(String(value));
      // It has PostgreSQL's defaults, and so needs nothing beyond them.
      expect(await readFile(join(rig.folder, 'b', 'conf', 'required.conf'), 'utf8')).toBe('');

      await primary.query('CREATE TABLE t AS SELECT 1');
      const { received } = await primary.position();
      await until(async () => (await standby.position()).replayed >= received);
      await standby.follow(null);
      const { replayed, timeline } = await standby.position();
      await standby.stop('fast');
      await standby.startStandby(null);
      await standby.stop('fast');
      expect(await readReplayed(data)).toEqual({ lsn: replayed, timeline });

      const path = join(data, 'global', 'pg_control');
      await writeFile(path, (await readFile(path)).fill(0x11, 8, 12));
      await expect(readReplayed(data)).rejects.toThrow('which this version of Folkmoot cannot read');
    });
  });
}

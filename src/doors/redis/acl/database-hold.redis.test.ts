import { describe, expect, onTestFinished, test } from 'vitest';
import { commandSpecs } from '../commands/all.ts';
import { CURRENT, hasCurrent, startServer } from '../differential/redis-server.test-support.ts';
import { CommandKind, CommandTable } from '../table/command-table.ts';
import { commandsByName } from './command-access.ts';
import { sampleOf } from './sample-command.test-support.ts';
import { UserRig } from './users.test-support.ts';

describe.skipIf(!hasCurrent)('databases as in Valkey (skipped without REDIS_8_BIN and VALKEY_9_BIN)', () => {
  const rig = new UserRig();

  test('a line of its ACL LIST makes a user who is refused all that it refuses, and a little more', async () => {
    const { server, client: valkey } = await startServer(CURRENT.valkey);
    onTestFinished(() => {
      valkey.close();
      server.kill();
    });
    await valkey.line('ACL SETUSER u on nopass ~* &* +@all db=3,2');
    for (const line of (await valkey.line('ACL LIST')) as string[])
      expect(await rig.root.line(line.replace('user', 'ACL SETUSER'))).toBe('OK');
    const [laxer, stricter] = [new Set<string>(), new Set<string>()];
    for (const [selected, argument] of ['01', '02', '21', '23']) {
      for (const client of [rig.root, valkey]) await client.line(`SELECT ${selected}`);
      for (const command of commandsByName(new CommandTable(commandSpecs).all()).values()) {
        if (command.kind === CommandKind.refused || command.spec.name === 'HELP') continue;
        const words = ['ACL', 'DRYRUN', 'u', ...sampleOf(command, argument as string)];
        const [here, there] = [await rig.root.call(...words), await valkey.call(...words)];
        if (/^-ERR/.test(String(there)) || (here === 'OK') === (there === 'OK')) continue;
        (here === 'OK' ? laxer : stricter).add(command.fullName);
      }
    }
    // Valkey goes by the category @read, which this command has although it reads no key.
    expect([...laxer]).toEqual(['lolwut']);
    const added = `acl|deluser acl|log acl|setuser cluster|countkeysinslot cluster|getkeysinslot commandlog|get config|set copy
      debug|object debug|populate function|delete function|flush function|load function|restore move slowlog|get`;
    expect([...stricter].sort()).toEqual(added.split(/\s+/));
  });
});

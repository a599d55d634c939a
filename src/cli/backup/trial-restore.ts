/** `folkmoot backup verify --restore`: a whole restore into a node on loopback that is deleted afterwards. */
import { randomUUID } from 'node:crypto';
import { chmod, mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { AdminClient } from '../../admin/admin-client.ts';
import { ClusterLink } from '../../backup/cluster-link.ts';
import { megabytes } from '../../backup/progress.ts';
import type { Repository, Seal } from '../../backup/repository/types.ts';
import { restore } from '../../backup/restore.ts';
import { askSql, basePieces } from '../../backup/sql/ask.ts';
import { sqlPartOf } from '../../backup/sql/detail.ts';
import { PostgresRestore } from '../../backup/sql/groups.ts';
import type { GroupRestore } from '../../backup/sql/restore.ts';
import type { OptionValues } from '../../base/options.ts';
import { freeAddresses, type NodeAddress } from '../../node/launch/addresses.ts';
import { ChildNode } from '../../node/launch/child-node.ts';
import { fileError } from '../../transfer/whole-file.ts';
import type { CommandContext } from '../command.ts';
import { stopSignal } from './link.ts';

const ADMIN_TIMEOUT_MS = 60_000;

export async function restoreOnTrial(
  { options, print }: CommandContext,
  repository: Repository,
  time_ms?: number,
): Promise<void> {
  const seal = await repository.readSeal(await repository.findSeal(time_ms));
  const signal = stopSignal();
  const parent = resolve(options.scratch ?? tmpdir());
  const folder = await mkdir(parent, { recursive: true })
    .then(() => mkdtemp(join(parent, 'folkmoot-trial-')))
    .catch((error: unknown) => Promise.reject(fileError(error, parent)));
  const login = { user: 'folkmoot_trial', password: randomUUID() };
  let node: ChildNode | undefined;
  try {
    node = await makeNode(folder, login, seal, options);
    node.spawn();
    await node.ready();
    const { host, ports } = node.options;
    const first = new AdminClient({ host, port: ports.admin, login: () => login }, ADMIN_TIMEOUT_MS);
    const link = await ClusterLink.open({ first, clientOf: () => first, signal });
    const common = { link, repository, report: print, signal };
    const sql = new TrialOfSql(common);
    await restore({
      ...common,
      sql,
      selection: { kind: 'whole' },
      time_ms: seal.time_ms,
      compares: true,
      scratch: join(folder, 'stage'),
    });
    print('the scratch cluster had every key and row of the backup');
  } finally {
    await node?.kill();
    await rm(folder, { recursive: true, force: true, maxRetries: 15 });
  }
}

/** It holds real data, so it gets none of the well-known users of a local cluster. */
async function makeNode(
  folder: string,
  login: { user: string; password: string },
  seal: Seal,
  options: OptionValues,
): Promise<ChildNode> {
  const passwordFile = join(folder, 'password');
  await writeFile(passwordFile, login.password, { mode: 0o600 });
  // PostgreSQL's own user has to pass.
  await chmod(folder, 0o711);
  const flags = [
    `--postgres=${sqlPartOf(seal) === undefined ? 'off' : 'on'}`,
    '--auth=on',
    `--superuser=${login.user}`,
    `--superuser-password-file=${passwordFile}`,
    ...(options['postgres-bin'] === undefined ? [] : [`--postgres-bin=${options['postgres-bin']}`]),
  ];
  const [address] = (await freeAddresses(1, 0)) as [NodeAddress];
  return new ChildNode({ ...address, name: 'trial', dataFolder: join(folder, 'node'), flags, log: 'keep' });
}

class TrialOfSql extends PostgresRestore {
  protected override async restoreGroup(group: GroupRestore, lineage: readonly Seal[]): Promise<void> {
    const { link, signal, report } = group.options;
    // Extensions would run their jobs.
    await askSql(link, 'sql-set', { name: 'max_worker_processes', value: '0' });
    await group.restore(lineage);
    let bytes = 0;
    for await (const { data } of basePieces(link, signal)) bytes += data.length;
    report(`PostgreSQL reached the restore point, and found the checksums of its pages right (${megabytes(bytes)})`);
  }
}

/** Copies a running Redis or Valkey and compares both sides, or hands over to the follower. */
import { FolkmootError } from '../../base/errors.ts';
import { Follower } from './follower.ts';
import { batchesOf, copyKeys, PROGRESS_MS, Tally } from './key-copier.ts';
import { ScratchMap } from './scratch-map.ts';
import { type RedisAddress, RedisServer } from './server.ts';
import { requireSingleEndpoint, Source } from './source.ts';
import { Transfer } from './transfer.ts';

export interface RedisImport {
  readonly source: RedisAddress;
  readonly target: RedisAddress;
  /** Called when the first copy is complete. Changes are followed until `asked` is true. */
  readonly follow: (() => { readonly asked: boolean }) | undefined;
  print(line: string): void;
}

/** Few, because the follower goes on by itself, and may find that another node has taken over. */
const FOLLOWING = { retries: 2 };

/** Resolves with true when every key of the source has been found in the target. */
export async function importRedis(job: RedisImport): Promise<boolean> {
  if (job.target.database !== undefined && job.source.database === undefined) {
    throw new FolkmootError(
      'OPTION_INVALID',
      'Only the target names a database.',
      'Name one in the source too, such as /0.',
    );
  }
  const options = job.follow === undefined ? {} : FOLLOWING;
  const [source, target] = [new Source(job.source, options), new RedisServer(job.target, options)];
  const transfer = new Transfer(source, target, job.print);
  try {
    await source.discover();
    await requireSingleEndpoint(target);
    await transfer.prepareIndexes();
    if (!(await (job.follow === undefined ? copyOnce(transfer) : follow(transfer, job.follow)))) return false;
    job.print('Every key of the source is in the target, with the same value.');
    await transfer.reportSurplus();
    return true;
  } finally {
    source.close();
    target.close();
  }
}

async function follow(transfer: Transfer, listen: () => { readonly asked: boolean }): Promise<boolean> {
  const follower = new Follower(transfer, await ScratchMap.open());
  try {
    return await follower.run(listen);
  } finally {
    await follower.close();
  }
}

async function copyOnce(transfer: Transfer): Promise<boolean> {
  await pass(transfer, 'copy');
  const hasRest = await transfer.afterKeys();
  let check = await pass(transfer, 'check');
  if (check.written > 0) check = await pass(transfer, 'second check');
  if (check.written > 0) transfer.print('The source is still being written to. Stop its clients, or use --follow.');
  return check.written + check.failed === 0 && hasRest;
}

async function pass(transfer: Transfer, name: string): Promise<Tally> {
  const { source, print } = transfer;
  const tally = new Tally();
  let reported_ms = performance.now();
  await transfer.findDatabases();
  for (const number of transfer.databases) {
    for await (const page of source.keys(number)) {
      for (const [{ server }, part] of source.divide(page)) {
        for (const keys of batchesOf(part)) await copyKeys({ server, number }, transfer.targetOf(number), keys, tally);
      }
      if (performance.now() - reported_ms < PROGRESS_MS) continue;
      reported_ms = performance.now();
      tally.report(`${name}, so far`, print);
    }
  }
  tally.report(name, print);
  return tally;
}

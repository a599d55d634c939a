/** `folkmoot verify`: is it true? A throw-away cluster under load is disturbed, and every answer is checked. */
import { randomInt } from 'node:crypto';
import type { Cluster } from '../testing/cluster.ts';
import { SABOTAGES } from '../testing/torture/sabotage.ts';
import { type Command, type CommandContext, ExitCode } from './command.ts';
import { runAndShow } from './verify/run.ts';

/** The measurement would take longer than a shorter run itself. */
const GAPS_SECONDS_MIN = 30;

export const verifyCommand: Command = {
  name: 'verify',
  summary: 'test the guarantees: inject faults into a temporary cluster and check every answer',
  details: `Starts a cluster of throw-away nodes on free addresses of this machine. Redis, CQL and SQL clients use it while its nodes are killed, paused, cut off from each other and restarted. Every answer goes through a linearizability checker, and in the end everything is read back. The command needs no privileges.

A run of 30 seconds or more on three or more nodes also measures, for each protocol, how long writes stop after one node is killed, and after one freezes (SIGSTOP).

The exit code is 0 if all answers were valid, 1 for a violation, 2 for a wrong command line, and 3 if the run could not finish or proved nothing. The history of operations is written to --out, with pictures when there is a violation.

  folkmoot verify --seconds=10
  folkmoot verify --sabotage=lost-write     fakes a lost write, which the checker must report`,
  run: runVerify,
  errorCode: ExitCode.unproved,
};

async function runVerify({ options, print }: CommandContext): Promise<ExitCode> {
  const sabotage = SABOTAGES.find((name) => name === options.sabotage);
  const report = await runAndShow({
    seed: options.seed === 0 ? randomInt(1, 2 ** 32) : options.seed,
    seconds: options.seconds,
    nodes: options.nodes,
    out: options.out,
    print,
    showsGaps: options.seconds >= GAPS_SECONDS_MIN && options.nodes >= 3 && process.platform !== 'win32',
    ...(sabotage === undefined ? {} : { sabotage }),
    onCluster: closeAtSignals,
  });
  if (report.verdict === 'valid') return ExitCode.ok;
  return report.verdict === 'violation' ? ExitCode.failed : ExitCode.unproved;
}

/** Its processes would end with this one anyway, but its folder would stay. */
function closeAtSignals(cluster: Cluster): void {
  const end = (): void => {
    void cluster.close().finally(() => process.exit(ExitCode.unproved));
  };
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) process.on(signal, end);
}

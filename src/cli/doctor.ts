/** `folkmoot doctor`: what is wrong with a cluster or soon will be, why that matters, and what mends it. */
import type { AdminClient } from '../admin/admin-client.ts';
import type { DoctorReport, Finding } from '../admin/doctor/checkup.ts';
import { findingsOf } from '../admin/doctor/findings.ts';
import { describeError } from '../base/errors.ts';
import { adminClient } from './admin-host.ts';
import { type Command, ExitCode } from './command.ts';

export const doctorCommand: Command = {
  name: 'doctor',
  summary: 'find current and upcoming problems, and say how to fix them',
  details:
    'Checks nodes, replicas, zones, disks, clocks, certificates, versions, PostgreSQL and its extensions, backups and overloaded hash slots, through the node on --host. It works even when a majority of the nodes is down. The exit code is 0 if there is at most advice, 3 if there are warnings, and 1 if there is an error or the node does not answer.',
  async run({ options, print }) {
    const findings = await askForFindings(adminClient(options));
    if (options.json) print(JSON.stringify({ findings } satisfies DoctorReport, undefined, 2));
    else for (const line of findingLines(findings)) print(line);
    if (findings.some(({ severity }) => severity === 'error')) return ExitCode.failed;
    return findings.some(({ severity }) => severity === 'warning') ? ExitCode.unproved : ExitCode.ok;
  },
};

async function askForFindings(client: AdminClient): Promise<readonly Finding[]> {
  try {
    return ((await client.call('GET', '/api/doctor')) as DoctorReport).findings;
  } catch (error) {
    const { code } = describeError(error);
    // A node of an earlier release.
    if (code === 'NOT_FOUND') {
      const status = await client.status();
      const tooOld = status.nodes.map(({ id }) => id);
      const checkup = { now_ms: Date.now(), status, vitals: [], tooOld, lastSeal_ms: null };
      return findingsOf(checkup).filter((finding) => finding.code !== 'no-backup');
    }
    if (code !== 'NOT_READY') throw error;
    const reasons = await client.clusterProblems();
    return [
      {
        code: 'login-unavailable',
        severity: 'error',
        problem: [...reasons, 'this node cannot check a login'].join('; '),
        effect: 'It is starting, or reaches no majority; until then it refuses clients.',
        cure: 'Ask another node, and start those that are down. For its own findings, run "folkmoot doctor" on its machine, as root or as its user.',
      },
    ];
  }
}

function findingLines(findings: readonly Finding[]): string[] {
  const lines = findings.flatMap(({ severity, problem, effect, cure }) => [
    `${severity.toUpperCase()}: ${problem}`,
    `  ${effect}`,
    `  ${cure}`,
  ]);
  return findings.every(({ severity }) => severity === 'advice') ? ['the cluster is healthy', ...lines] : lines;
}

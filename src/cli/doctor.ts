/** `folkmoot doctor`: what is wrong with a cluster or soon will be, why that matters, and what mends it. */
import type { AdminClient } from '../admin/admin-client.ts';
import type { DoctorReport, Finding } from '../admin/doctor/checkup.ts';
import { describeError } from '../base/errors.ts';
import { adminClient } from './admin-host.ts';
import { type Command, ExitCode } from './command.ts';

export const doctorCommand: Command = {
  name: 'doctor',
  summary: 'find current and upcoming problems, and say how to fix them',
  details:
    'Checks nodes and their addresses, replicas, zones, disks, clocks, certificates, versions, PostgreSQL and its extensions, backups, full Redis databases and overloaded hash slots, through the node on --host. It works even when a majority of the nodes is down. The exit code is 0 if there is at most advice, 3 if there are warnings, and 1 if there is an error or the node does not answer.\n\nIt also goes through the production checklist: separate machines and their size, TLS, logins and default passwords, a user for applications, --admin-trust, and whether metrics are scraped. The open points are advice. They are printed last, and with --json they are in the field "checklist".',
  async run({ options, print }) {
    const report = await askForReport(adminClient(options));
    const { findings } = report;
    if (options.json) print(JSON.stringify(report, undefined, 2));
    else for (const line of reportLines(report)) print(line);
    if (findings.some(({ severity }) => severity === 'error')) return ExitCode.failed;
    return findings.some(({ severity }) => severity === 'warning') ? ExitCode.unproved : ExitCode.ok;
  },
};

async function askForReport(client: AdminClient): Promise<DoctorReport> {
  try {
    return (await client.call('GET', '/api/doctor')) as DoctorReport;
  } catch (error) {
    const { code } = describeError(error);
    if (code !== 'NOT_READY') throw error;
    const reasons = await client.problemsOf('cluster');
    const finding: Finding = {
      code: 'login-unavailable',
      severity: 'error',
      problem: [...reasons, 'this node cannot check a login'].join('; '),
      effect: 'It is starting, or reaches no majority; until then it refuses clients.',
      cure: 'Ask another node, and start those that are down. For its own findings, run "folkmoot doctor" on its machine, as root or as its user.',
    };
    return { findings: [finding] };
  }
}

function reportLines({ findings, checklist = [] }: DoctorReport): string[] {
  return [
    ...(findings.every(({ severity }) => severity === 'advice') ? ['the cluster is healthy'] : []),
    ...findings.flatMap(findingLines),
    ...(checklist.length > 0 ? ['', 'before production:', ...checklist.flatMap(findingLines)] : []),
  ];
}

function findingLines({ severity, problem, effect, cure }: Omit<Finding, 'code'>): string[] {
  return [`${severity.toUpperCase()}: ${problem}`, `  ${effect}`, `  ${cure}`];
}

/** What `remove`, `drain` and `replication-factor` print with `--dry-run`. */
import type { ClusterStatus } from '../admin/cluster-status.ts';
import type { DrainReport, MemberChange, PlanReport } from '../admin/plan-report.ts';
import { doorsOf, type Forecast, riskSentences, totalsOf } from '../admin/risks.ts';
import { bytesText, count } from '../base/count.ts';
import { listed } from '../base/listed.ts';
import { left, right, table } from './table.ts';

const UNCHANGED = 'dry run: nothing was changed';

export function planLines(status: ClusterStatus, report: PlanReport): string[] {
  const { tablets, postgres, metadata, waits } = report;
  const row = (what: string, { from, to }: MemberChange, bytes: number): string[] => [
    what,
    namesOf(status, from),
    namesOf(status, to),
    bytes === 0 ? '-' : bytesText(bytes),
  ];
  const rows = [
    ...tablets.map((move) => row(`tablet ${move.tablet}`, move, move.bytes)),
    ...postgres.map((move) => row(`PostgreSQL group ${move.group}`, move, move.bytes)),
    ...(metadata.from.length + metadata.to.length > 0 ? [row('metadata voters', metadata, 0)] : []),
  ];
  const bytes = [...tablets, ...postgres].reduce((sum, move) => sum + move.bytes, 0);
  const copied = [...tablets, ...postgres].some(({ to }) => to.length > 0) ? `about ${bytesText(bytes)}` : 'nothing';
  const moves = [...table([left('what'), left('from'), left('to'), right('copied')], rows), ''];
  return [
    ...(rows.length === 0 ? ['nothing would move'] : [...moves, `${copied} would be copied`]),
    ...waits.map(({ problem, cure }) => `WOULD WAIT: ${problem}. ${cure}`),
    ...riskLines(status, report),
    UNCHANGED,
  ];
}

export function drainLines(status: ClusterStatus, name: string, report: DrainReport): string[] {
  const { tablets, leadsMetadata, postgres } = report;
  const ids = tablets.length === 0 ? '' : ` (${listed(tablets.map(String))})`;
  return [
    `${name} would hand over ${count(tablets.length)} tablets${ids}${leadsMetadata ? ' and the lead of the metadata' : ''}`,
    ...postgres.map(
      ({ group, to }) => `the primary of PostgreSQL group ${group} would move to ${namesOf(status, [to])}`,
    ),
    'nothing would be copied, and the node would keep its replicas and votes',
    ...riskLines(status, report),
    UNCHANGED,
  ];
}

function riskLines(status: ClusterStatus, { stopped, risks }: Forecast): string[] {
  const totals = totalsOf(status);
  const doors = doorsOf([stopped], totals);
  const sentences = [
    ...(doors === '' ? [] : [`there would be no majority for ${doors}`]),
    ...riskSentences(risks, totals),
  ];
  if (sentences.length > 0) return sentences.map((sentence) => `AFTERWARDS ${sentence}`);
  const hasZones = new Set(status.nodes.map(({ zone }) => zone)).size > 1;
  return [`afterwards the cluster would survive the loss of any one node${hasZones ? ' or zone' : ''}`];
}

function namesOf({ nodes }: ClusterStatus, ids: readonly number[]): string {
  return ids.map((id) => nodes.find((node) => node.id === id)?.name ?? String(id)).join(' ') || '-';
}

/** What `folkmoot recover` says before it asks: what is given up, as far as one folder knows. */
import type { TabletRecord } from '../cluster/metadata/metadata.ts';
import type { NodeId } from '../cluster/view.ts';
import type { FolderSurvey } from '../node/survey-folder.ts';
import { type GroupRecord, hasNode, pledgesNeeded } from '../pg/group/group-record.ts';
import { survivingServers } from '../pg/group/recovery.ts';
import { nodeOf } from '../tablet/replica-id.ts';

export function recoveryReport(
  { metadata, inventory, postgres }: FolderSurvey,
  survivors: readonly NodeId[],
  ofSiblings: readonly FolderSurvey['inventory'][] = [],
): string[] {
  const names = (nodes: readonly NodeId[]): string =>
    nodes.map((id) => metadata.nodes.get(id)?.name ?? `node ${id}`).join(', ');
  const self = inventory.node.id;
  const here = [inventory, ...ofSiblings];
  const own = new Set(here.flatMap(({ replicas }) => replicas.map(({ tablet }) => tablet)));
  const isElsewhere = (node: NodeId): boolean =>
    survivors.includes(node) && !here.some((each) => each.node.id === node);
  const copiesOf = ({ id, confirmed }: TabletRecord): number =>
    confirmed.map(nodeOf).filter(isElsewhere).length + (own.has(id) ? 1 : 0);
  const tablets = [...metadata.tablets.values()];
  const lost = tablets.filter((tablet) => copiesOf(tablet) === 0);
  // A write was acknowledged by a majority, so half of the replicas have every one among them.
  const stale = tablets.filter((tablet) => copiesOf(tablet) > 0 && copiesOf(tablet) * 2 < tablet.confirmed.length);
  const whole = tablets.length - lost.length - stale.length;
  const share = (some: number): string => `${some} of ${tablets.length} tablets`;
  return [
    `Survivors: ${names(survivors)}`,
    `Given up for good: ${names([...metadata.nodes.keys()].filter((id) => !survivors.includes(id))) || 'none'}`,
    `As far as the folder of ${names([self])} knows:`,
    ...(whole > 0 ? [`  ${share(whole)} keep every acknowledged write.`] : []),
    ...(stale.length > 0
      ? [`  ${share(stale.length)} may lack acknowledged writes: all that the survivors had not received yet.`]
      : []),
    ...(lost.length > 0 ? [`  ${share(lost.length)} have NO surviving replica, and begin empty:`] : []),
    ...lost.map(({ id, slotFirst, slotLast }) => `    tablet ${id}, slots ${slotFirst}-${slotLast}`),
    '  The last changes of users, CQL schemas and settings may be undone.',
    ...postgres
      .filter(([, { hasServed }]) => hasServed)
      .map(([id, record]) => `  ${postgres.length > 1 ? `Group ${id}: ` : ''}${postgresLine(record, survivors, id)}`),
  ];
}

function postgresLine(record: GroupRecord, survivors: readonly NodeId[], id: number): string {
  const left = survivingServers(record, survivors);
  if (left.length === 0)
    return `NO PostgreSQL server survives: the SQL databases are lost${id === 1 ? ', and a new group begins empty' : ''}.`;
  const isWhole = left.filter(({ node }) => hasNode(record.voters, node)).length >= pledgesNeeded(record);
  return `PostgreSQL ${isWhole ? 'keeps every acknowledged transaction' : 'may lack acknowledged transactions'}.`;
}

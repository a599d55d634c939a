/** Inputs for the plan of a group's members. */
import type { MemberReport } from './group-calls.ts';
import type { GroupRecord } from './group-record.ts';
import type { PlanInput, ServerSite } from './members/wanted-voters.ts';

export interface Circumstances {
  /** Every server follows and has caught up, unless this says otherwise. */
  readonly reports?: Readonly<Record<number, Partial<MemberReport> | null>>;
  /** A letter for each node from 1 on. */
  readonly zones?: string;
  readonly sites?: Readonly<Record<number, Partial<ServerSite>>>;
  readonly hasRoom?: PlanInput['hasRoom'];
  readonly hasFiles?: PlanInput['hasFiles'];
  readonly mayBalance?: boolean;
}

/** Voters that are not `staying` are being removed. */
export function planInput(record: GroupRecord, staying: readonly number[], given: Circumstances = {}): PlanInput {
  const {
    reports = {},
    zones = '',
    sites = {},
    hasRoom = () => true,
    hasFiles = () => true,
    mayBalance = true,
  } = given;
  const siteOf = (id: number): ServerSite => ({
    id,
    name: `node-${id}`,
    zone: zones.charAt(id - 1),
    host: `host-${id}`,
    isAlive: reports[id] !== null,
    isLeaving: !staying.includes(id),
    isLost: false,
    hasPostgres: true,
    isFit: reports[id] !== null,
    ...sites[id],
  });
  const report = (node: number): MemberReport | null => {
    const role = node === record.primary ? 'primary' : 'standby';
    return reports[node] === null ? null : { role, replayed: '900000000', note: '', mayJoin: true, ...reports[node] };
  };
  const nodes = [...new Set([...record.voters.map(({ node }) => node), ...staying])];
  return { record, sites: nodes.map(siteOf), report, hasRoom, hasFiles, mayBalance };
}

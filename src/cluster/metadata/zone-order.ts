/** The zones that are to lead, in order, as the cluster's record and the status hold them (docs/internals/placement.md#preferred-zones). */
import { assert } from '../../base/assert.ts';

/** As many as a tablet can have replicas. */
export const PREFERRED_ZONES_MAX = 7;

export interface ZoneOrder {
  /** Where tablets are led and the primaries of PostgreSQL run. */
  readonly preferredZone?: string | undefined;
  /** That zone and those that take its place, the best first. Left out unless they are several. */
  readonly preferredZones?: readonly string[] | undefined;
}

/** The best comes first. Empty when no zone is preferred. */
export function zonesOf(order: ZoneOrder | null): readonly string[] {
  return order?.preferredZones ?? (order?.preferredZone === undefined ? [] : [order.preferredZone]);
}

export function zoneOrderOf(zones: readonly string[]): ZoneOrder {
  assert(isZoneList(zones), 'preferred zones are few, and differ');
  return { preferredZone: zones[0], preferredZones: zones.length > 1 ? zones : undefined };
}

export function isZoneList(value: unknown): value is readonly string[] {
  return (
    Array.isArray(value) &&
    value.length <= PREFERRED_ZONES_MAX &&
    value.every((zone) => typeof zone === 'string') &&
    new Set(value).size === value.length
  );
}

/** Higher is better: 1 for the last zone of the order, and 0 for one that it does not name. */
export function preferenceOf(order: ZoneOrder | null, zone: string | undefined): number {
  if (order === null || zone === undefined) return 0;
  const { preferredZone, preferredZones } = order;
  if (preferredZones === undefined) return Number(zone === preferredZone);
  const at = preferredZones.indexOf(zone);
  return at < 0 ? 0 : preferredZones.length - at;
}

/** For people: `north, then south`. */
export function zonesText(order: ZoneOrder | null): string {
  return zonesOf(order).join(', then ');
}

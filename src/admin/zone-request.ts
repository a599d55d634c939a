/** Checks the body of `POST /api/preferred-zone`. */
import { FolkmootError } from '../base/errors.ts';
import { isZoneList, PREFERRED_ZONES_MAX } from '../cluster/metadata/zone-order.ts';

/** The best comes first. Empty when no zone is to be preferred. */
export function checkedZones({ zone, zones }: Readonly<Record<string, unknown>>): readonly string[] {
  if (zones === undefined) {
    if (zone === null) return [];
    if (typeof zone === 'string') return [zone];
    throw new FolkmootError('BAD_REQUEST', '"zone" is neither a name nor null', 'Send {"zone": "a"}.');
  }
  if (zone !== undefined)
    throw new FolkmootError('BAD_REQUEST', 'both "zone" and "zones" are given', 'Send one of them.');
  if (isZoneList(zones)) return zones;
  const problem = `the zones are not a list of at most ${PREFERRED_ZONES_MAX} different names`;
  throw new FolkmootError('BAD_REQUEST', problem, 'Name each zone once, the best first.');
}

/** `folkmoot prefer-zone ZONE...`: names the zones, the best first, in which tablets are led and the primary of PostgreSQL runs. */
import { adminClient } from './admin-host.ts';
import { type Command, ExitCode } from './command.ts';

/** In the place of a zone's name. */
const NONE = 'none';

export const preferZoneCommand: Command = {
  name: 'prefer-zone',
  summary: 'keep leaders and the SQL primary in one zone, or in the best of several',
  details: `Sets the preferred zone and returns at once. The leaders of all tablets and the PostgreSQL primaries then move to that zone, and return there after a failure. Each move of a primary is a switchover, which waits while an unlogged table has contents. For a client in that zone, a write takes one round trip to the nearest other zone, and a read stays within the zone. "folkmoot status" shows the progress.

Further zones take over in the order given, so a zone that is not named leads only when no named one can. They need cluster version 6.

  folkmoot prefer-zone frankfurt
  folkmoot prefer-zone frankfurt amsterdam
  folkmoot prefer-zone ${NONE}`,
  argument: {
    name: 'zone',
    description: `a --zone of the nodes or several, the best first; or "${NONE}" to spread the leaders again`,
    isMany: true,
  },
  async run({ options, words, print }) {
    const client = adminClient(options);
    const zones = words.length === 1 && words[0] === NONE ? [] : words;
    await client.setPreferredZones(zones);
    const order = zones.map((zone) => `"${zone}"`).join(', then ');
    print(zones.length === 0 ? 'no zone is preferred' : `leaders and the SQL primary prefer the zone ${order}`);
    return ExitCode.ok;
  },
};

/** `folkmoot prefer-zone ZONE`: names the zone in which tablets are led and the primary of PostgreSQL runs. */
import { adminClient } from './admin-host.ts';
import { type Command, ExitCode } from './command.ts';

/** In the place of a zone's name. */
const NONE = 'none';

export const preferZoneCommand: Command = {
  name: 'prefer-zone',
  summary: 'keep leaders and the SQL primary in one zone',
  details: `Sets the preferred zone and returns at once. The leaders of all tablets and the PostgreSQL primaries then move to that zone, and return there after a failure. Each move of a primary is a switchover, which empties unlogged tables. For a client in that zone, a write takes one round trip to the nearest other zone, and a read stays within the zone. "folkmoot status" shows the progress.

  folkmoot prefer-zone frankfurt
  folkmoot prefer-zone ${NONE}`,
  argument: { name: 'zone', description: `a --zone of the nodes, or "${NONE}" to spread the leaders again` },
  async run({ options, argument, print }) {
    const client = adminClient(options);
    const zone = argument === NONE ? null : argument;
    await client.setPreferredZone(zone);
    print(zone === null ? 'no zone is preferred' : `leaders and the SQL primary prefer the zone "${zone}"`);
    return ExitCode.ok;
  },
};

/** What the URL of a source says about the import. */
import { FolkmootError } from '../../base/errors.ts';
import { Consistency } from '../../doors/cql/protocol/messages.ts';

export interface ImportParameters {
  readonly consistency: number;
  readonly pageSize: number;
  /** The TTL of what the source tells none for: seconds, of which 0 is for ever, or the default of its table. */
  readonly unknownTtl: number | 'default' | undefined;
}

export function importParameters(parameters: URLSearchParams): ImportParameters {
  const { consistency = 'QUORUM', page = '1000', 'unknown-ttl': ttl, ...others } = Object.fromEntries(parameters);
  const level = new Map(Object.entries(Consistency)).get(consistency.toUpperCase());
  const isTtl = ttl === undefined || /^(none|default|[1-9]\d{0,8})$/.test(ttl);
  if (level === undefined || !/^[1-9]\d{0,5}$/.test(page) || !isTtl || Object.keys(others).length > 0) {
    throw new FolkmootError(
      'OPTION_INVALID',
      `The source cannot have the parameters ${parameters}.`,
      'It takes a level, a number of rows and a TTL (none, default or seconds), as in ?consistency=LOCAL_ONE&page=100&unknown-ttl=none.',
    );
  }
  const unknownTtl = ttl === undefined || ttl === 'default' ? ttl : ttl === 'none' ? 0 : Number(ttl);
  return { consistency: level, pageSize: Number(page), unknownTtl };
}

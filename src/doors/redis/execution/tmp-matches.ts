import { placeOf } from '../commands/search-steps.ts';
import { searchPiece } from '../search/piece.ts';
import type { Hit } from '../search/ranking.ts';
import { SearchRequest } from '../search/search-request.ts';
import type { ClientConnection } from '../server/connection-view.ts';
import type { CommandContext } from './context.ts';
import { search } from './search-run.ts';

const all = ({ schema, args }: SearchRequest) => new SearchRequest(schema, [...args, 'LIMIT', '0', '1000000']);
export async function* allMatches(
  connection: ClientConnection,
  request: SearchRequest,
): AsyncGenerator<readonly Hit[]> {
  yield (await search(connection, all(request))).hits;
}
export function* allMatchesInDatabase(context: CommandContext, request: SearchRequest): Generator<readonly Hit[]> {
  const place = placeOf(context, request.schema.definition.id, { first: context.slot, last: context.slot });
  yield searchPiece(place, all(request), { matches: 0 }, undefined).hits;
}

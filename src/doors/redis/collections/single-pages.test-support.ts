import { onTestFinished, vi } from 'vitest';
import { Order } from './element-keys.ts';
import type { LargePart } from './large-part.ts';
import { ListBody } from './list-body.ts';
import { SINGLE } from './list-pages.ts';
import { digit, FIRST_POSITION, firstDigitOf } from './positions.ts';

/** Until the result is called or the test ends, lists that become large are stored in the old format SINGLE. */
export function buildSinglePages(): () => void {
  const build = vi.spyOn(ListBody, 'build').mockImplementation(buildSingle);
  const end = (): void => build.mockRestore();
  onTestFinished(end);
  return end;
}

function buildSingle(large: LargePart, elements: readonly string[]): ListBody {
  const positions = elements.map((element, at) => {
    const position = digit(firstDigitOf(FIRST_POSITION) + at);
    const page = SINGLE.encode([element]);
    large.space.put(Order.position + position, page);
    large.bytes += SINGLE.bytesOf(position, page);
    return position;
  });
  large.index.build(
    positions,
    positions.map(() => 1),
  );
  return new ListBody(large, undefined);
}

/** Commands that remove much with few words. */
import type { DoorName } from '../../../src/admin/console-api.ts';
import { wordsOf } from '../../redis-text.ts';

const WIPING = /^(flushall|flushdb|drop|truncate)\b/i;

/** In capitals; undefined for any other command. */
export function wipingVerbOf(door: DoorName, text: string): string | undefined {
  const start = door === 'redis' ? (wordsOf(text)[0] ?? '') : fromFirstWord(text, door === 'postgres');
  return WIPING.exec(start)?.[1]?.toUpperCase();
}

/** Where it acts, to follow the verb. A statement of CQL names its keyspace itself. */
export function placeOf(door: DoorName, verb: string, database: string): string {
  if (door === 'cql') return '';
  if (verb === 'FLUSHALL') return ' in all databases';
  return ` in database ${door === 'postgres' ? database || 'postgres' : database}`;
}

/** Comments nest in SQL, and not in CQL. */
function fromFirstWord(text: string, doCommentsNest: boolean): string {
  const blank = /[\s;]+|(?:--|\/\/)[^\r\n]*/y;
  let at = 0;
  for (let depth = 0; at < text.length;) {
    blank.lastIndex = at;
    if (text.startsWith('/*', at) && (depth === 0 || doCommentsNest)) {
      depth += 1;
      at += 2;
    } else if (depth > 0 && text.startsWith('*/', at)) {
      depth -= 1;
      at += 2;
    } else if (depth > 0) at += 1;
    else if (blank.test(text)) at = blank.lastIndex;
    else break;
  }
  return text.slice(at);
}

/** A stored document, for those who read it. The payload of its metadata value is its compact text in UTF-8. */
import { payloadStart } from '../keys/value.ts';
import type { JsonValue } from './json-model.ts';
import { parseJson } from './json-parser.ts';

export { type JsonValue, numberOf } from './json-model.ts';
export { parseJson } from './json-parser.ts';
export { printJson } from './json-printer.ts';

export function documentOf(metadataValue: Buffer): JsonValue {
  return parseJson(metadataValue.toString('utf8', payloadStart(metadataValue)));
}

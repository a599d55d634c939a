/** JSON values, for those who only read documents. */
export { type JsonValue, numberOf } from './json-model.ts';
export { parseJson } from './json-parser.ts';
export { printJson } from './json-printer.ts';

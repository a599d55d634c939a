/** A document as one command sees it: read as far as needed, changed in memory, and checked before it is written. */
import { isUtf8 } from 'node:buffer';
import type { CommandContext } from '../execution/context.ts';
import { JsonDocument } from '../json/document.ts';
import type { JsonValue } from '../json/json-model.ts';
import { parseJson, parseJsonTexts } from '../json/json-parser.ts';
import { compilePath, type JsonPath } from '../json/json-path.ts';
import { DOCUMENT_BYTES_MAX, LimitText } from '../json/limits.ts';
import { StoredText } from '../json/stored-text.ts';
import { expireOf, ValueType } from '../keys/value.ts';
import { replyError } from '../protocol/errors.ts';

const LEGACY_ROOT = compilePath('.');

export class StoredDocument extends JsonDocument {
  readonly #text: StoredText;
  readonly #key: string;
  readonly #expire_ms: number;

  constructor(context: CommandContext, key: string, stored: Buffer) {
    const text = new StoredText(context.keyspace, context.slot, stored);
    super(text.root());
    this.#text = text;
    this.#key = key;
    this.#expire_ms = expireOf(stored);
  }

  save(): void {
    this.#text.set(this.root);
    this.#text.put(this.#key, this.#expire_ms);
  }
}

export function findStored(context: CommandContext, key: string): Buffer | undefined {
  return context.keyspace.findType(context.slot, key, ValueType.json);
}

/** The document at the key that argument `index` is. */
export function findDocument(context: CommandContext, index = 1): StoredDocument | undefined {
  const key = context.key(index);
  const stored = findStored(context, key);
  return stored === undefined ? undefined : new StoredDocument(context, key, stored);
}

export function requireDocument(context: CommandContext): StoredDocument {
  return findDocument(context) ?? refuseMissingKey();
}

export function refuseMissingKey(): never {
  throw replyError("ERR could not perform this operation on a key that doesn't exist");
}

/** Replaces whatever is at the key. */
export function putDocument(context: CommandContext, key: string, root: JsonValue, expire_ms: number): void {
  const text = new StoredText(context.keyspace, context.slot);
  text.set(root);
  text.put(key, expire_ms);
}

export function textOf(bytes: Buffer): string {
  if (bytes.length > DOCUMENT_BYTES_MAX) throw replyError(LimitText.bytes);
  if (!isUtf8(bytes)) throw replyError('ERR the text is not valid UTF-8');
  return bytes.toString();
}

export function jsonArgument({ request }: CommandContext, index: number): JsonValue {
  return parseJson(textOf(request.bytes(index)));
}

/** The arguments from `first` on, which together keep to the limits of one document. */
export function jsonArguments({ request }: CommandContext, first: number): JsonValue[] {
  if (request.end(request.count - 1) - request.start(first) > DOCUMENT_BYTES_MAX) throw replyError(LimitText.bytes);
  return parseJsonTexts(request.rest(first).map(textOf));
}

/** The root, as a legacy path, if the command ends before `index`. */
export function pathArgument({ request }: CommandContext, index: number): JsonPath {
  return index < request.count ? compilePath(textOf(request.bytes(index))) : LEGACY_ROOT;
}

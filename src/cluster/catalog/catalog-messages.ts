/** What nodes say to each other about the catalog: small JSON documents, checked here. */
import {
  anyOf,
  anything,
  count,
  flag,
  oneOf,
  optional,
  parseAs,
  recordOf,
  type TypeOf,
  text,
} from '../../base/shape.ts';

const request = anyOf(
  /** Has the leader carry out `request` with the section's handler. `isFenced`: it raises the catalog version. */
  recordOf({ type: oneOf('change'), section: text, request: anything, isFenced: optional(flag) }),
  /** Asks the leader for the section's version now. */
  recordOf({ type: oneOf('version'), section: text }),
  /** Is answered when the node has applied this version of the section. */
  recordOf({ type: oneOf('await'), section: text, version: count }),
);
export type CatalogRequest = TypeOf<typeof request>;

const reply = anyOf(
  recordOf({ type: oneOf('done'), version: count, reply: anything }),
  /** Nothing was changed, and asking again would not help. */
  recordOf({ type: oneOf('refused'), text, detail: anything }),
  /** Nothing was changed: the node does not lead the metadata group. */
  recordOf({ type: oneOf('again') }),
  recordOf({ type: oneOf('unknown'), text }),
);
export type CatalogReply = TypeOf<typeof reply>;

export function encode(message: CatalogRequest | CatalogReply): Buffer {
  return Buffer.from(JSON.stringify(message), 'utf8');
}

/** Null when the bytes are no request of this version. */
export function decodeRequest(bytes: Buffer): CatalogRequest | null {
  return parseAs(request, bytes) ?? null;
}

/** Null when the bytes are no reply of this version. */
export function decodeReply(bytes: Buffer): CatalogReply | null {
  return parseAs(reply, bytes) ?? null;
}

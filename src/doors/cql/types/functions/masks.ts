/** The mask_ functions. They check their other arguments even for a null value, which is how a column's mask is tried out. */
import { createHash } from 'node:crypto';
import { invalidRequest } from '../../errors.ts';
import { type Cell, fieldTypes, packCollection, packFields, packVector } from '../composite.ts';
import { encodeText } from '../constant.ts';
import { type DataType, Native, type NativeName, sameType, typeText } from '../data-type.ts';
import type { FunctionFamily, FunctionParameter } from '../function.ts';
import { makeFunction } from './native.ts';

type Mask = (args: readonly Cell[]) => Cell;

const ANY: FunctionParameter = {
  text: 'any',
  infer: (argument, receiver) =>
    argument.naturalType() ?? (receiver !== undefined && argument.test(receiver) !== 'none' ? receiver : undefined),
  refusal: () => undefined,
};
const HASHED: FunctionParameter = { ...ANY, infer: (argument) => argument.naturalType() };
const SAME: FunctionParameter = { ...ANY, text: 'same', infer: (_argument, _receiver, [first]) => first };
const STRING: FunctionParameter = {
  text: '[text|varchar|ascii]',
  infer: (argument) => argument.naturalType() ?? Native.text,
  refusal: (type) =>
    sameType(type, Native.text) || sameType(type, Native.ascii) ? undefined : `an argument of type ${STRING.text}`,
};
const INT = fixed(Native.int);
const OPTIONAL_TEXT: FunctionParameter = { ...fixed(Native.text), text: '[text]', isOptional: true };

export const MASK_FUNCTIONS: readonly FunctionFamily[] = [
  family('mask_null', [ANY], () => () => null),
  family('mask_default', [ANY], defaultMask),
  family('mask_replace', [ANY, SAME], () => (args) => args[1] ?? null),
  family('mask_inner', [STRING, INT, INT, OPTIONAL_TEXT], (type) => partialMask('inner', type)),
  family('mask_outer', [STRING, INT, INT, OPTIONAL_TEXT], (type) => partialMask('outer', type)),
  family('mask_hash', [HASHED, OPTIONAL_TEXT], () => hashMask, Native.blob),
];

function fixed(type: DataType): FunctionParameter {
  return {
    text: typeText(type),
    infer: (argument) => (argument.test(type) === 'none' ? argument.naturalType() : type),
    refusal: (found) => (sameType(found, type) ? undefined : `an argument of type ${typeText(type)}`),
  };
}

function family(
  name: string,
  parameters: readonly FunctionParameter[],
  maskFor: (type: DataType) => Mask,
  returnType?: DataType,
): FunctionFamily {
  return {
    keyspace: 'system',
    name,
    parameters,
    make(types) {
      const type = types[0] as DataType;
      return makeFunction(name, types, returnType ?? type, maskFor(type));
    },
  };
}

/** Characters are UTF-16 code units, as in Java. */
function partialMask(hidden: 'inner' | 'outer', type: DataType): Mask {
  const countOf = (cell: Cell = null): number => (cell?.length === 4 ? Math.max(0, cell.readInt32BE(0)) : 0);
  const isAscii = sameType(type, Native.ascii);
  return ([value = null, leading, trailing, given]) => {
    const padding = given?.toString() ?? '*';
    if (padding.length !== 1) {
      throw invalidRequest(
        `The padding argument for function system.mask_${hidden} should be single-character, but '${padding.slice(0, 100)}' has ${padding.length} characters.`,
      );
    }
    if (isAscii && padding > '\x7f') throw invalidRequest('The padding of an ascii value must be ASCII');
    if (value === null) return null;
    const text = value.toString();
    const from = Math.min(countOf(leading), text.length);
    const to = Math.max(from, text.length - countOf(trailing));
    return Buffer.from(
      hidden === 'inner'
        ? text.slice(0, from) + padding.repeat(to - from) + text.slice(to)
        : padding.repeat(from) + text.slice(from, to) + padding.repeat(text.length - to),
    );
  };
}

/** Java's names of the digests that Node.js has too. */
const DIGESTS = /^(MD5|SHA-?(1|224|256|384|512(\/224|\/256)?)|SHA3-(224|256|384|512))$/i;

function hashMask([value = null, given]: readonly Cell[]): Cell {
  const algorithm = given?.toString() ?? 'SHA-256';
  if (!DIGESTS.test(algorithm)) throw invalidRequest(`Hash algorithm not found: ${algorithm.slice(0, 100)}`);
  const name = algorithm.toLowerCase().replace('sha-', 'sha').replace('/', '-');
  return value === null ? null : createHash(name).update(value).digest();
}

/** The other native types are numbers, and have 0. */
const DEFAULTS: Readonly<Partial<Record<NativeName, string>>> = {
  ascii: '****',
  blob: '',
  boolean: 'false',
  date: '1970-01-01',
  duration: '0s',
  inet: '0.0.0.0',
  text: '****',
  timeuuid: '13814000-1dd2-11b2-8080-808080808080',
  uuid: '00000000-0000-0000-0000-000000000000',
};

/** A short type such as a vector of vectors can describe a value of any size. */
const DEFAULT_PARTS_MAX = 65_536;

function defaultMask(whole: DataType): Mask {
  let value: Buffer | undefined;
  let parts = 0;
  const defaultOf = (type: DataType, copies: number): Buffer => {
    parts += copies;
    if (parts > DEFAULT_PARTS_MAX)
      throw invalidRequest(`mask_default() makes values of at most ${DEFAULT_PARTS_MAX} parts; use mask_null()`);
    switch (type.kind) {
      case 'native':
        return encodeText(type.name, DEFAULTS[type.name] ?? '0');
      case 'tuple':
      case 'udt':
        return packFields(fieldTypes(type).map((field) => defaultOf(field, copies)));
      case 'vector': {
        const element = defaultOf(type.element, copies * type.dimensions);
        return packVector(new Array<Buffer>(type.dimensions).fill(element), type);
      }
      default:
        return packCollection(0, []);
    }
  };
  return () => {
    value ??= defaultOf(whole, 1);
    return value;
  };
}

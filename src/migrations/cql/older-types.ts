/**
 * Types as they may have been when a key was made. Release 0.1 wrote every field of a user type into keys, and so other keys after ALTER
 * TYPE ADD than before it. The background reads such a key in whichever form fits, and gives it the present one (renew-keys.ts).
 */
import { unreachable } from '../../base/assert.ts';
import { fieldTypes } from '../../doors/cql/types/composite.ts';
import type { DataType, UserDataType } from '../../doors/cql/types/data-type.ts';
import type { KeyReader } from '../../doors/cql/types/key-format.ts';

/** More forms than any type went through. */
const FORMS_MAX = 256;

interface KeyColumn {
  readonly name: string;
  readonly type: DataType;
  readonly isDescending: boolean;
}

/** Whether such a type is in the keys of a table's rows, of their elements, or of an index. */
export function mayHaveShorterKeys(
  clustering: readonly KeyColumn[],
  columns: readonly KeyColumn[],
  indexes: readonly { readonly column: string }[],
): boolean {
  const indexed = columns.filter(({ name }) => indexes.some(({ column }) => column === name));
  const elements = columns.flatMap(({ type }) => elementKeyType(type) ?? []);
  return [...clustering, ...indexed].some(({ type }) => mayBeShorter(type)) || elements.some(mayBeShorter);
}

/** What the elements of a column are keyed by, if that is a value. */
export function elementKeyType(type: DataType): DataType | undefined {
  if (type.kind === 'map' && !type.frozen) return type.key;
  return type.kind === 'set' && !type.frozen ? type.element : undefined;
}

const formsOf = new WeakMap<readonly KeyColumn[], readonly (readonly DataType[])[]>();

/** Keys that were made with fewer fields end too early, or too late, when they are read with all. */
export function olderClusteringValues(clustering: readonly KeyColumn[], reader: KeyReader): Buffer[] {
  const { at } = reader;
  let forms = formsOf.get(clustering);
  if (forms === undefined) {
    forms = olderForms(clustering.map(({ type }) => type));
    formsOf.set(clustering, forms);
  }
  for (const types of forms) {
    reader.at = at;
    const values = reader.tryValues(types, (i) => (clustering[i] as KeyColumn).isDescending);
    if (values !== null) return values;
  }
  return unreachable('the key of a row has been made of its clustering');
}

/** Whether there is a user type in it that may have had fewer fields. */
export function mayBeShorter(type: DataType): boolean {
  return shorterTypes(type).length > 0;
}

/** The types as they are, and then with fewer and fewer fields. A type has the same number of them wherever it stands. */
function olderForms(types: readonly DataType[]): readonly (readonly DataType[])[] {
  const shorter = new Map(types.flatMap(shorterTypes).map((type) => [type.name, type.fields.length]));
  let forms: ReadonlyMap<string, number>[] = [new Map()];
  for (const [name, count] of shorter) {
    const counts = Array.from({ length: count }, (_, i) => count - i);
    forms = forms.flatMap((form) => counts.map((fields) => new Map([...form, [name, fields]]))).slice(0, FORMS_MAX);
  }
  return forms.map((form) => types.map((type) => cut(type, form)));
}

function shorterTypes(type: DataType): UserDataType[] {
  switch (type.kind) {
    case 'native':
      return [];
    case 'list':
    case 'set':
    case 'vector':
      return shorterTypes(type.element);
    case 'map':
      return [...shorterTypes(type.key), ...shorterTypes(type.value)];
    default: {
      const inner = fieldTypes(type).flatMap(shorterTypes);
      if (type.kind !== 'udt' || type.mayBeShorter !== true) return inner;
      return (type.keyFields ?? type.fields.length) > 1 ? [type, ...inner] : inner;
    }
  }
}

function cut(type: DataType, fields: ReadonlyMap<string, number>): DataType {
  switch (type.kind) {
    case 'native':
      return type;
    case 'list':
    case 'set':
    case 'vector':
      return { ...type, element: cut(type.element, fields) };
    case 'map':
      return { ...type, key: cut(type.key, fields), value: cut(type.value, fields) };
    case 'tuple':
      return { ...type, elements: type.elements.map((element) => cut(element, fields)) };
    case 'udt': {
      const count = fields.get(type.name) ?? type.fields.length;
      const kept = type.fields.slice(0, count).map((field) => ({ name: field.name, type: cut(field.type, fields) }));
      return { ...type, fields: kept, keyFields: Math.min(type.keyFields ?? count, count) };
    }
  }
}

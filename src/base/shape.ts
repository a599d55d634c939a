/** Checks of JSON that comes from a peer or a file, composed so that each yields its type. Unknown fields are allowed. */

export type Shape<T> = (value: unknown) => value is T;
export type TypeOf<S> = S extends Shape<infer T> ? T : never;

/** A whole number from 0. */
export const count: Shape<number> = (value): value is number => Number.isSafeInteger(value) && (value as number) >= 0;
export const finite: Shape<number> = (value): value is number => Number.isFinite(value);
export const text: Shape<string> = (value) => typeof value === 'string';
export const flag: Shape<boolean> = (value) => typeof value === 'boolean';
/** For a part that whoever understands it checks later. */
export const anything: Shape<unknown> = (_value): _value is unknown => true;

export function listOf<T>(item: Shape<T>): Shape<readonly T[]> {
  return (value): value is readonly T[] => Array.isArray(value) && value.every(item);
}

export function orNull<T>(shape: Shape<T>): Shape<T | null> {
  return (value): value is T | null => value === null || shape(value);
}

export function optional<T>(shape: Shape<T>): Shape<T | undefined> {
  return (value): value is T | undefined => value === undefined || shape(value);
}

export function oneOf<const Choice extends string>(...choices: readonly Choice[]): Shape<Choice> {
  return (value): value is Choice => choices.includes(value as Choice);
}

/** Narrows a shape by a rule, such as a limit, or one that ties several fields. */
export function where<T>(shape: Shape<T>, holds: (value: T) => boolean): Shape<T> {
  return (value): value is T => shape(value) && holds(value);
}

export function anyOf<Shapes extends readonly Shape<unknown>[]>(...shapes: Shapes): Shape<TypeOf<Shapes[number]>> {
  return (value): value is TypeOf<Shapes[number]> => shapes.some((shape) => shape(value));
}

type Fields = Record<string, Shape<unknown>>;
type OptionalNames<F extends Fields> = { [Name in keyof F]: undefined extends TypeOf<F[Name]> ? Name : never }[keyof F];
type Flat<T> = { readonly [Name in keyof T]: T[Name] };
type RecordOf<F extends Fields> = Flat<
  { [Name in Exclude<keyof F, OptionalNames<F>>]: TypeOf<F[Name]> } & { [Name in OptionalNames<F>]?: TypeOf<F[Name]> }
>;

export function recordOf<F extends Fields>(fields: F): Shape<RecordOf<F>> {
  const checks = Object.entries(fields);
  return (value): value is RecordOf<F> =>
    typeof value === 'object' &&
    value !== null &&
    checks.every(([name, shape]) => shape((value as Record<string, unknown>)[name]));
}

/** An object whose names are data. */
export function dictionaryOf<T>(item: Shape<T>): Shape<Readonly<Record<string, T>>> {
  return (value): value is Record<string, T> =>
    typeof value === 'object' && value !== null && !Array.isArray(value) && Object.values(value).every(item);
}

export function tupleOf<const Items extends readonly Shape<unknown>[]>(
  ...items: Items
): Shape<{ readonly [At in keyof Items]: TypeOf<Items[At]> }> {
  return (value): value is { readonly [At in keyof Items]: TypeOf<Items[At]> } =>
    Array.isArray(value) && items.every((shape, at) => shape(value[at]));
}

/** Undefined when the bytes are not JSON, which no shape accepts. */
export function parseJson(bytes: Buffer): unknown {
  try {
    return JSON.parse(bytes.toString('utf8'));
  } catch {
    return undefined;
  }
}

/** Undefined unless the bytes are JSON of that shape. */
export function parseAs<T>(shape: Shape<T>, bytes: Buffer): T | undefined {
  const value = parseJson(bytes);
  return shape(value) ? value : undefined;
}

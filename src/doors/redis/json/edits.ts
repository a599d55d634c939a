/**
 * What JSON.SET, MERGE, DEL and CLEAR do to a document in memory. A value that is put into several places is shared by them, so a
 * document is printed before it is edited again.
 */
import { replyError } from '../protocol/errors.ts';
import type { JsonDocument } from './document.ts';
import {
  isArray,
  isObject,
  type JsonObject,
  type JsonValue,
  loadedValues,
  numberOf,
  removeElements,
  replaceRange,
} from './json-model.ts';
import { JsonPath, type Match } from './json-path.ts';
import type { Budget } from './limits.ts';
import type { Step } from './path-parser.ts';

export type Condition = 'NX' | 'XX' | undefined;

/** False when nothing was set. */
export function setAt(document: JsonDocument, path: JsonPath, value: JsonValue, condition?: Condition): boolean {
  const matches = document.matches(path);
  if (condition === 'NX' || matches.length === 0)
    return condition !== 'XX' && addMember(document, path, value, matches.length > 0);
  for (const match of matches) document.replace(match, value);
  return true;
}

/** RFC 7396. False when the path leads nowhere. */
export function mergeAt(document: JsonDocument, path: JsonPath, patch: JsonValue): boolean {
  const matches = document.matches(path);
  if (matches.length === 0) return addMember(document, path, patch, false);
  // Inner values first, so that a patch of an outer one has the last word.
  for (const match of matches.toReversed())
    document.replace(match, merged(document.valueAt(match), patch, document.budget));
  return true;
}

function merged(target: JsonValue | undefined, patch: JsonValue, budget: Budget): JsonValue {
  if (!isObject(patch)) return patch;
  budget.spend(1 + patch.size);
  const object: JsonObject = isObject(target) ? target : new Map();
  for (const [name, member] of patch.entries()) {
    if (member === null) object.delete(name);
    else object.set(name, merged(object.get(name), member, budget));
  }
  return object;
}

/** Only a path that names one place can add to a document, and only its last member. */
function addMember(document: JsonDocument, path: JsonPath, value: JsonValue, isTaken: boolean): boolean {
  if (!path.steps.every(namesOnePlace)) throw replyError('ERR wrong static path');
  if (isTaken) return false;
  const last = path.steps.at(-1);
  if (last?.kind !== 'names') throw replyError('ERR array index out of range');
  const parent = document.matches(new JsonPath(path.text, path.steps.slice(0, -1), false))[0]?.value;
  if (isObject(parent)) parent.set(last.names[0] as string, value);
  return isObject(parent);
}

function namesOnePlace(step: Step): boolean {
  return step.kind === 'names' ? step.names.length === 1 : step.kind === 'indexes' && step.indexes.length === 1;
}

/** Returns how many values were removed. The path is not the root. */
export function deleteAt(document: JsonDocument, path: JsonPath): number {
  let count = 0;
  editInwards(document, path, (parent, matches) => {
    if (parent === undefined) return;
    count += matches.size;
    if (isObject(parent)) for (const name of matches.keys()) parent.delete(name as string);
    else removeElements(parent, (index) => matches.has(index));
  });
  return count;
}

/** Returns how many values were not empty or 0 already. */
export function clearAt(document: JsonDocument, path: JsonPath): number {
  let count = 0;
  editInwards(document, path, (_parent, matches) => {
    for (const match of matches.values()) {
      const { value } = match;
      if (isObject(value) && value.size > 0) value.clear();
      else if (isArray(value) && value.length > 0) replaceRange(value, 0, value.length);
      else if ((numberOf(value) ?? 0) !== 0) document.replace(match, 0);
      else continue;
      count += 1;
    }
  });
  return count;
}

type Siblings = Map<Match['key'], Match>;

/** Calls `edit` once for the matches in each parent, outer ones first, and not for those that an earlier call has removed. */
function editInwards(
  document: JsonDocument,
  path: JsonPath,
  edit: (parent: Match['parent'], matches: Siblings) => void,
): void {
  const byParent = new Map<Match['parent'], Siblings>();
  for (const match of document.matches(path))
    byParent.set(match.parent, (byParent.get(match.parent) ?? new Map()).set(match.key, match));
  const visit = (parent: Match['parent']): void => {
    if (parent !== undefined && isEmpty(parent)) return;
    const matches = byParent.get(parent);
    if (matches !== undefined) edit(parent, matches);
    for (const child of parent === undefined ? [document.root] : loadedValues(parent))
      if (isObject(child) || isArray(child)) visit(child);
  };
  visit(undefined);
}

export function isEmpty(value: JsonValue): boolean {
  return isObject(value) ? value.size === 0 : isArray(value) && value.length === 0;
}

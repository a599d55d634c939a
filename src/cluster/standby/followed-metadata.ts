/** What a step changes in a standby's metadata: the followed sections of the catalog, and the sections of its tablets. */

import { assert } from '../../base/assert.ts';
import { FolkmootError } from '../../base/errors.ts';
import type { ByteKey } from '../../storage/ordered-store.ts';
import { decodeWriteBatch } from '../../storage/write-batch.ts';
import type { Transaction } from '../../tablet/operation.ts';
import { ACCESS_SECTION, readRoles, readSettings } from '../access/access-records.ts';
import { keepsPeopleOut } from '../access/first-users.ts';
import type { BackupNode } from '../backup/requests.ts';
import { writeBatchesOf } from '../backup/stream.ts';
import {
  clearSection,
  placeOfKey,
  putVersion,
  readCatalogVersion,
  readVersion,
  sectionNames,
  TransactionRecords,
} from '../catalog/catalog-store.ts';
import { isFollowedSection, type NewTablet } from '../catalog/standby-record.ts';
import {
  CLUSTER_KEY,
  type ClusterRecord,
  deleteTablet,
  putCluster,
  putTablet,
  readMetadata,
} from '../metadata/metadata.ts';
import { emptyTablets } from '../placement/empty-tablets.ts';
import type { Slot } from '../view.ts';
import { CATALOG, ChunkQueue } from './chunk-queue.ts';
import { keysOf } from './chunks.ts';
import { foundingNodes } from './founding-nodes.ts';
import { withInheritedZones } from './inherited-zones.ts';

/** Tablets that have been replaced may still hold elections, and doors take a later term for a later time. */
const TERMS_SKIPPED = 100;

/** Of the primary's metadata. `schema`: it says what the tablets' keys mean, so the two have to change together. */
export function kindOfKey(key: ByteKey): 'schema' | 'followed' | 'own' {
  if (key === CLUSTER_KEY) return 'followed';
  const place = placeOfKey(key);
  if (place === undefined || place.kind === 'c' || !isFollowedSection(place.section)) return 'own';
  return ['cql', 'redis-indexes', 'redis-databases'].includes(place.section) ? 'schema' : 'followed';
}

/** True when a section of the catalog has changed. */
export function applyCatalogChunks(transaction: Transaction, step: number): boolean {
  /** The primary's, of the sections that have changed. */
  const versions = new Map<string, number>();
  const write = (key: ByteKey, value?: Buffer): void => {
    if (key === CLUSTER_KEY) {
      adoptCluster(transaction, JSON.parse(String(value)) as ClusterRecord);
      return;
    }
    const place = placeOfKey(key);
    assert(place !== undefined && isFollowedSection(place.section), 'only followed sections are staged');
    versions.set(place.section, place.kind === 'v' ? Number(String(value)) : (versions.get(place.section) ?? 0));
    if (place.kind === 'v') return;
    if (value === undefined) transaction.delete(key);
    else transaction.put(key, Buffer.from(value));
  };
  const clear = (): void => {
    for (const name of sectionNames(transaction).filter(isFollowedSection)) {
      clearSection(transaction, name);
      versions.set(name, 0);
    }
  };
  for (const queue = new ChunkQueue(transaction, CATALOG); queue.has(step);)
    replay(transaction, queue.take(), clear, write);
  // Tablets name versions that their leader must have, and nodes notice a change only by a version that they have not seen.
  for (const [name, version] of versions)
    putVersion(transaction, name, Math.max(version, readVersion(transaction, name) + 1));
  return versions.size > 0;
}

/** Where the queues of views are, and how writes are ordered, depends on how the primary was formed. */
function adoptCluster(transaction: Transaction, primary: ClusterRecord): void {
  const { cluster, nodes } = readMetadata(transaction);
  const { tabletCount, formedVersion = 0 } = primary;
  putCluster(transaction, {
    ...withInheritedZones(cluster as ClusterRecord, nodes.values(), primary),
    tabletCount,
    formedVersion,
  });
}

/** Of a copy: throws if its users would let everybody into a cluster that keeps people out. */
export function checkStagedUsers(transaction: Transaction, step: number): void {
  const isClosed = (records: ReadonlyMap<string, unknown>): boolean =>
    keepsPeopleOut({ authentication: readSettings(records).authentication, roles: readRoles(records).values() });
  const staged = new Map<string, unknown>();
  const write = (key: ByteKey, value?: Buffer): void => {
    const place = placeOfKey(key);
    if (place?.section !== ACCESS_SECTION || place.kind !== 'r') return;
    if (value === undefined) staged.delete(place.rest);
    else staged.set(place.rest, JSON.parse(String(value)));
  };
  for (const chunk of new ChunkQueue(transaction, CATALOG).peek(step))
    replay(transaction, chunk, () => staged.clear(), write);
  if (isClosed(staged) || !isClosed(new Map(new TransactionRecords(transaction, ACCESS_SECTION).entries()))) return;
  throw new FolkmootError(
    'BAD_REQUEST',
    "this cluster asks for passwords, and the primary's users would let everybody in",
    'Give the primary passwords and run "folkmoot standby follow TARGET", or form a new standby with --auth=off.',
  );
}

/** `clear`: a new base begins. */
function replay(
  transaction: Transaction,
  chunk: Buffer,
  clear: () => void,
  write: (key: ByteKey, value?: Buffer) => void,
): void {
  for (const batch of writeBatchesOf(chunk, keysOf(transaction)))
    decodeWriteBatch(batch, {
      range: clear,
      put: (key, data, from, to) => write(key, data.subarray(from, to)),
      delete: write,
    });
}

/** `starts`: the first slots of all sections, among them those that the tablets have. */
export function divideSections(transaction: Transaction, starts: readonly Slot[]): void {
  for (const tablet of readMetadata(transaction).tablets.values()) {
    assert(starts.includes(tablet.slotFirst), "a standby's tablets begin where the primary's sections do");
    const sections = starts.filter((slot) => tablet.slotFirst < slot && slot <= tablet.slotLast);
    if (sections.length > (tablet.sections?.length ?? 0)) putTablet(transaction, { ...tablet, sections });
  }
}

/**
 * The nodes delete the keys of the old ones, as after a split that has left them no successor. The new ones are written in terms above
 * theirs, and above `term_min`.
 */
export function replaceTablets(
  transaction: Transaction,
  spans: readonly NewTablet[],
  term_min: number,
  node: BackupNode,
): void {
  const state = readMetadata(transaction);
  const cluster = state.cluster as ClusterRecord;
  const term = Math.max(term_min, ...node.view().tablets.map(({ term }) => term));
  const founders = foundingNodes([...state.nodes.values()], cluster.replicationFactor, (id) => node.isAlive(id));
  const nodes = new Map(founders.map((record) => [record.id, record]));
  const replaced = { fence: readCatalogVersion(transaction), term: term + TERMS_SKIPPED };
  for (const id of state.tablets.keys()) deleteTablet(transaction, id);
  for (const [number, tablet] of emptyTablets({ ...state, nodes }, spans).entries()) {
    const { sections } = spans[number] as NewTablet;
    putTablet(transaction, { ...tablet, ...(sections && { sections }), replaced });
  }
  putCluster(transaction, { ...cluster, nextTablet: cluster.nextTablet + spans.length });
}

/**
 * The first pass of a whole restore that takes the backup's keys as they are. It reads and checks every object, so that damage shows
 * before the cluster is touched, and keeps only the catalog.
 */
import type { SectionContent, SectionMarks } from '../cluster/backup/restore-steps.ts';
import { recordsOf } from '../cluster/backup/stream.ts';
import { placeOfKey } from '../cluster/catalog/catalog-store.ts';
import { CLUSTER_KEY, type ClusterRecord, METADATA_SPACE, METADATA_TABLET } from '../cluster/metadata/metadata.ts';
import { DamagedError } from '../storage/errors.ts';
import type { ByteKey } from '../storage/ordered-store.ts';
import { walkWriteBatch } from '../storage/write-batch.ts';
import { checkedPiece } from './checked-piece.ts';
import { Progress, type Report } from './progress.ts';
import { damaged } from './repository/envelope.ts';
import { inBatches } from './repository/target.ts';
import type { Repository, Seal } from './repository/types.ts';
import { bytesOfObjects, objectsOfTablets } from './tablets-part.ts';

const OBJECTS_AT_ONCE = 4;
const METADATA_SPACE_NUMBER = Buffer.from(METADATA_SPACE, 'latin1').readUInt32BE(0);

export interface SurveyOptions {
  readonly repository: Pick<Repository, 'get'>;
  readonly report: Report;
  readonly signal?: AbortSignal | undefined;
}

export async function surveyBackup(
  { repository, report, signal }: SurveyOptions,
  lineage: readonly Seal[],
): Promise<SealedCatalog> {
  const objects = objectsOfTablets(lineage);
  const progress = new Progress(report, 'reading the backup', bytesOfObjects(objects));
  const metadata = new Map<ByteKey, string>();
  for (let at = 0; at < objects.length; at += OBJECTS_AT_ONCE) {
    signal?.throwIfAborted();
    const some = objects.slice(at, at + OBJECTS_AT_ONCE);
    for (const [name, piece] of await inBatches(
      some,
      async (each) => [each.name, await checkedPiece(repository, each)] as const,
    )) {
      try {
        readPiece(piece, metadata);
      } catch (error) {
        throw error instanceof DamagedError ? damaged(name, `is damaged: ${error.message}`) : error;
      }
      progress.add(piece.length);
    }
  }
  return new SealedCatalog(metadata);
}

/** The catalog of the backup's cluster at the last seal. */
export class SealedCatalog {
  /** As that cluster was formed. */
  readonly tabletCount: number;
  readonly preferredZones: readonly string[] | undefined;
  readonly #sections = new Map<
    string,
    { records: [string, unknown][]; version: number; counters: [string, number][] }
  >();

  constructor(metadata: ReadonlyMap<ByteKey, string>) {
    const cluster = JSON.parse(metadata.get(CLUSTER_KEY) ?? '{}') as Partial<ClusterRecord>;
    this.tabletCount = cluster.tabletCount ?? 0;
    this.preferredZones = cluster.preferredZones;
    for (const [key, json] of metadata) {
      const place = placeOfKey(key);
      if (place === undefined) continue;
      const section = this.#sections.get(place.section) ?? { records: [], version: 0, counters: [] };
      this.#sections.set(place.section, section);
      const name = Buffer.from(place.rest, 'latin1').toString();
      if (place.kind === 'r') section.records.push([name, JSON.parse(json)]);
      else if (place.kind === 'i') section.counters.push([name, Number(json)]);
      else if (place.kind === 'v') section.version = Number(json);
    }
  }

  sectionNames(): string[] {
    return [...this.#sections.keys()];
  }

  section(name: string): SectionContent {
    return this.#sections.get(name)?.records ?? [];
  }

  marks(name: string): SectionMarks {
    const { version = 0, counters = [] } = this.#sections.get(name) ?? {};
    return { version, counters };
  }
}

function readPiece(piece: Buffer, metadata: Map<ByteKey, string>): void {
  for (const record of recordsOf(piece)) {
    if (Buffer.isBuffer(record)) readBatch(record, metadata);
    else if ('id' in record && record.id === METADATA_TABLET) metadata.clear();
  }
}

function readBatch(batch: Buffer, metadata: Map<ByteKey, string>): void {
  walkWriteBatch(batch, {
    range(lo, hi) {
      if (lo >= METADATA_SPACE) for (const key of metadata.keys()) if (lo <= key && key < hi) metadata.delete(key);
    },
    entry(data, keyFrom, keyTo, isPut, from, to) {
      if (data.readUInt32BE(keyFrom) !== METADATA_SPACE_NUMBER) return;
      const key = data.latin1Slice(keyFrom, keyTo);
      if (isPut) metadata.set(key, data.toString('utf8', from, to));
      else metadata.delete(key);
    },
  });
}

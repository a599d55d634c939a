/** A whole stream as plain values and back, for DUMP and RESTORE. */
import { ElementGathering, TEXT_BYTES } from '../collections/gathering.ts';
import { DumpWriter } from '../rdb/dump-writer.ts';
import { RdbReader } from '../rdb/rdb-reader.ts';
import type { RdbStream } from '../rdb/stream.ts';
import { ALL_IDS, ConsumerGroup } from './group.ts';
import { customSettings, PRODUCER_KEYS, type ProducerSettings, Producers } from './producers.ts';
import { fieldsOf, type RedisStream } from './stream.ts';

export function dumpStream(stream: RedisStream): RdbStream {
  const { lastId, maxDeletedId, entriesAdded } = stream;
  const gathering = new ElementGathering();
  const entries = stream.range(ALL_IDS).map(({ id, value }) => {
    const fields = fieldsOf(value);
    gathering.hold(2, value.length + TEXT_BYTES * fields.length);
    return { id, fields };
  });
  const groups = ConsumerGroup.all(stream).map((group) => ({
    name: group.name,
    lastId: group.lastId,
    entriesRead: group.entriesRead,
    consumers: group.owners().map((consumer) => ({ ...consumer, pending: group.pendingIn(ALL_IDS, consumer) })),
  }));
  return { type: 'stream', entries, lastId, maxDeletedId, entriesAdded, groups, settings: settingsOf(stream) };
}

export function settingsOf({ space }: RedisStream): ProducerSettings | undefined {
  return customSettings(new Producers(space, 0).state);
}

/** All that idempotent XADD remembers, as it is stored. A dump has no place for it, since only hashes of the names are kept. */
export function dumpProducers({ space }: RedisStream): Buffer {
  const writer = new DumpWriter();
  const gathering = new ElementGathering();
  space.scan(...PRODUCER_KEYS, false, (key, value) => {
    gathering.write(1, key.length + value.length);
    writer.text(key);
    writer.blob(value);
    return true;
  });
  return writer.toBuffer();
}

export function restoreProducers({ space }: RedisStream, bytes: Buffer): void {
  const reader = new RdbReader(bytes, bytes.length);
  while (!reader.done) space.put(reader.string(), Buffer.from(reader.blob()));
}

/** Fills a new stream, which the caller saves. */
export function restoreStream(stream: RedisStream, dump: RdbStream): RedisStream {
  for (const { id, fields } of dump.entries) stream.append(id, fields);
  stream.lastId = dump.lastId;
  stream.maxDeletedId = dump.maxDeletedId;
  stream.entriesAdded = dump.entriesAdded;
  if (dump.settings !== undefined)
    new Producers(stream.space, 0).configure(dump.settings.duration_s, dump.settings.size);
  for (const { name, lastId, entriesRead, consumers } of dump.groups) {
    const group = ConsumerGroup.create(stream, name, lastId, entriesRead);
    for (const each of consumers) {
      const consumer = group.createConsumer(each.name, each.seen_ms);
      consumer.active_ms = each.active_ms;
      for (const { id, delivered_ms, deliveries } of each.pending) group.assign(id, consumer, delivered_ms, deliveries);
    }
    group.save();
  }
  return stream;
}

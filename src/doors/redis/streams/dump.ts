/** A whole stream as plain values and back, for DUMP and RESTORE. */
import { Gathering, TEXT_BYTES } from '../collections/gathering.ts';
import type { RdbStream } from '../rdb/stream.ts';
import { ALL_IDS, ConsumerGroup } from './group.ts';
import { fieldsOf, type RedisStream } from './stream.ts';

export function dumpStream(stream: RedisStream): RdbStream {
  const { lastId, maxDeletedId, entriesAdded } = stream;
  const gathering = new Gathering();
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
  return { type: 'stream', entries, lastId, maxDeletedId, entriesAdded, groups };
}

/** Fills a new stream, which the caller saves. */
export function restoreStream(stream: RedisStream, dump: RdbStream): RedisStream {
  for (const { id, fields } of dump.entries) stream.append(id, fields);
  stream.lastId = dump.lastId;
  stream.maxDeletedId = dump.maxDeletedId;
  stream.entriesAdded = dump.entriesAdded;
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

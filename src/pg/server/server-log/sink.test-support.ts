import { type LogFields, type Logger, silentLogger } from '../../../base/log.ts';
import type { LogSink } from './forwarder.ts';

/** Keeps the records from the level `info` on. */
export class RecordingSink implements LogSink {
  readonly records: LogFields[] = [];
  readonly #keep = (fields: LogFields): void => void this.records.push(fields);
  readonly logger: Logger = { ...silentLogger, info: this.#keep, warn: this.#keep, error: this.#keep };
  isCongested = (): boolean => false;

  get messages(): unknown[] {
    return this.records.map((record) => record['message']);
  }
}

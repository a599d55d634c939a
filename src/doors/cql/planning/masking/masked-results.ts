/**
 * Clear values leave a statement in two ways beside its selection: in the row that a failed condition shows, and in a paging state,
 * which holds the key of a row. The first is masked, and the second is encrypted:
 *
 *   nonce 12 bytes | state, by AES-256-GCM | tag 16 bytes
 */
import { createCipheriv, createDecipheriv, randomBytes } from 'node:crypto';
import { type CqlError, invalidRequest } from '../../errors.ts';
import type { ResultSink } from '../../session/engine.ts';
import type { Cell } from '../../types/composite.ts';
import type { FunctionEnvironment } from '../../types/function.ts';
import { ResultWriter } from '../result-writer.ts';
import { eachRow } from '../row-cells.ts';
import type { TableMasks } from './table-masks.ts';

const CIPHER = 'aes-256-gcm';
const NONCE_BYTES = 12;
const TAG_BYTES = 16;

export function maskingConditions(
  sink: ResultSink,
  masks: TableMasks,
  environment: FunctionEnvironment,
  errorOf: (error: unknown) => CqlError,
): ResultSink {
  return withRows(sink, (columns, rowCount, bytes) => {
    // The first column is `[applied]`.
    const maskers = columns.map(({ name }, i) => (i === 0 ? undefined : masks.maskers.get(name)));
    const shown = (cell: Cell, i: number): Cell => (maskers[i] === undefined ? cell : maskers[i](cell, environment));
    const writer = new ResultWriter();
    try {
      eachRow(bytes, rowCount, columns.length, (cells) => writer.row(cells.map(shown)));
    } catch (error) {
      sink.error(errorOf(error));
      return;
    }
    sink.rows(columns, rowCount, writer.take(), null);
  });
}

export function encryptingStates(sink: ResultSink, secret: Buffer): ResultSink {
  return withRows(sink, (columns, rowCount, bytes, state) =>
    sink.rows(columns, rowCount, bytes, state && encryptState(state, secret)),
  );
}

function encryptState(state: Buffer, secret: Buffer): Buffer {
  const nonce = randomBytes(NONCE_BYTES);
  const cipher = createCipheriv(CIPHER, secret, nonce);
  return Buffer.concat([nonce, cipher.update(state), cipher.final(), cipher.getAuthTag()]);
}

export function decryptState(bytes: Buffer, secret: Buffer): Buffer {
  try {
    const decipher = createDecipheriv(CIPHER, secret, bytes.subarray(0, NONCE_BYTES), { authTagLength: TAG_BYTES });
    decipher.setAuthTag(bytes.subarray(-TAG_BYTES));
    return Buffer.concat([decipher.update(bytes.subarray(NONCE_BYTES, -TAG_BYTES)), decipher.final()]);
  } catch {
    throw invalidRequest(
      'Invalid value for the paging state; if masks or permissions have changed, run the query again from its first page',
    );
  }
}

function withRows(sink: ResultSink, rows: ResultSink['rows']): ResultSink {
  return {
    rows,
    get isAbandoned() {
      return sink.isAbandoned === true;
    },
    done: () => sink.done(),
    keyspace: (name) => sink.keyspace(name),
    schemaChange: (change) => sink.schemaChange(change),
    error: (error) => sink.error(error),
    warn: (text) => sink.warn(text),
    whenRoom: (fill) => sink.whenRoom(fill),
  };
}

/** Bytes that are no value in RDB's format. RESTORE answers it with Redis's error; the detail is for people. */
export class RdbError extends Error {
  override readonly name = 'RdbError';
}

/** More bytes may complete it. */
export class RdbCutOffError extends RdbError {}

/** It may well be whole, in a form that only Redis reads. */
export class RdbUnsupportedError extends RdbError {}

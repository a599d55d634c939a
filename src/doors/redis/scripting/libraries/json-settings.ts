/** What scripts may set of `cjson`. */
export interface JsonSettings {
  encodeDepth_max: number;
  decodeDepth_max: number;
  decodeInvalidNumbers: boolean;
  encodeInvalidNumbers: boolean | 'null';
  /** Has no effect. */
  keepsBuffer: boolean;
  sparseConvert: boolean;
  sparseRatio: number;
  sparseSafe: number;
}

const DEPTH_DEFAULT = 1_000;

export function newJsonSettings(): JsonSettings {
  return {
    encodeDepth_max: DEPTH_DEFAULT,
    decodeDepth_max: DEPTH_DEFAULT,
    decodeInvalidNumbers: true,
    encodeInvalidNumbers: false,
    keepsBuffer: true,
    sparseConvert: false,
    sparseRatio: 2,
    sparseSafe: 10,
  };
}

export const END_TO_END_AREAS: readonly string[];
export const MODELS: readonly string[];

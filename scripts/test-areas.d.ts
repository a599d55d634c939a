export const END_TO_END_AREAS: readonly string[];

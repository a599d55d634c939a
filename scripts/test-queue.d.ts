import type { Reporter, TestSequencerConstructor } from 'vitest/node';

export const LongestFirst: TestSequencerConstructor;
export const SlowestFiles: new () => Reporter;

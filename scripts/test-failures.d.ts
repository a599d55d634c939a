import type { Reporter } from 'vitest/node';

export const RecordedFailures: new () => Reporter;

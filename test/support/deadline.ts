/** For every wait of an end-to-end test. Only a test that fails waits so long. */
export const DEADLINE_MS = 120_000;

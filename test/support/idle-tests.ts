/** For `--idle-tests` of scripts/side-by-side.js. Vitest gives a worker a minute to start and to end, so only the tests give way. */
import { afterAll, beforeAll } from 'vitest';
import { setIdle } from '../../scripts/spare-time.js';

beforeAll(() => setIdle(process.pid, true));
afterAll(() => setIdle(process.pid, false));

/** For `--idle-tests` of scripts/side-by-side.js. Vitest gives a worker a minute to start and to end, so it gives way only in between. */
import { afterAll } from 'vitest';
import { setIdle } from '../../scripts/spare-time.js';

setIdle(process.pid, true);
afterAll(() => setIdle(process.pid, false));

/** Property tests try the same cases in every run. `PROPERTY_SEED=N` tries others. */
import * as fc from 'fast-check';

fc.configureGlobal({ seed: Number(process.env['PROPERTY_SEED'] ?? 1) });

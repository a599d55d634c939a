// Runs npm scripts at the same time, and prints the output of each when it has ended. Exit code 1 when one of them fails.
//
//   node scripts/side-by-side.js types lint layers
import { runScript } from './tests/steps.js';

const results = await Promise.all(process.argv.slice(2).map((script) => runScript(script, { holdsOutput: true })));
process.exitCode = results.every(Boolean) ? 0 : 1;

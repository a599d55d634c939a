/** The entry of the `folkmoot` command. */
import { shrinkThresholds, THRESHOLD_SEED_VARIABLE } from '../base/thresholds.ts';
import { runCommandLine } from './program.ts';

// `folkmoot status | head -1` is no error.
process.stdout.on('error', (error: NodeJS.ErrnoException) => {
  if (error.code === 'EPIPE') process.exit(0);
  throw error;
});

// Behind `2>&1 | head`, or in a terminal that was closed, a lost line of the log must end neither a node nor a clean-up.
process.stderr.on('error', () => undefined);

// Everybody on the machine can read a command line; the title takes its place.
if (process.argv.some((word) => /^--[a-z-]*(password|secret)(=|$)/.test(word))) process.title = 'folkmoot';

const thresholdSeed = process.env[THRESHOLD_SEED_VARIABLE];
if (thresholdSeed !== undefined) shrinkThresholds(Number(thresholdSeed));

const done = runCommandLine(process.argv.slice(2), process.env, {
  out: (text) => process.stdout.write(text),
  err: (text) => process.stderr.write(text),
});
// Nothing that is still open (a keep-alive connection, a timer) may hold the process once the command is done.
void done.then((code) => process.exit(code));

// Of a long run only the end of the log may be kept. So failures also go into the file that FAILURES_FILE names, which .ci/run prints last.
import { appendFileSync } from 'node:fs';
import { relative } from 'node:path';

const MESSAGE_CHARACTERS_MAX = 1_200;

export function recordFailure(title, details = '') {
  if (process.env.FAILURES_FILE !== undefined)
    appendFileSync(process.env.FAILURES_FILE, `FAILED ${title}\n${details}\n`);
}

/** A script says last why it failed. */
export function recordFailedScript(title, output) {
  recordFailure(title, output.trim().slice(-MESSAGE_CHARACTERS_MAX));
}

export class RecordedFailures {
  /** The first failure of a file, as the later ones often follow from it. */
  onTestModuleEnd(module) {
    const file = relative('.', module.moduleId);
    const [test] = module.children.allTests('failed');
    const [error] =
      test?.result().errors ?? [module, ...module.children.allSuites()].flatMap((suite) => suite.errors());
    if (error !== undefined) recordFailure(`${file}: ${test?.fullName ?? 'outside its tests'}`, detailsOf(error));
  }

  onTestRunEnd(_modules, unhandledErrors) {
    for (const error of unhandledErrors)
      recordFailure(`${error.VITEST_TEST_PATH ?? 'vitest'}: unhandled error`, detailsOf(error));
  }
}

function detailsOf({ message, diff = '', stacks = [] }) {
  const places = stacks.slice(0, 3).map(({ file, line }) => `  at ${relative('.', file)}:${line}`);
  return [`${message}\n${diff}`.trim().slice(0, MESSAGE_CHARACTERS_MAX), ...places].join('\n');
}

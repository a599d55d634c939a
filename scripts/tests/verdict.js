// What the results of a test file mean, and which file gets a second try.

/**
 * @typedef {{ name?: string, message?: string, code?: unknown, cause?: unknown, diff?: string, stacks?: { file: string, line: number }[] }} TestError
 * @typedef {{ test: string, details: string, isTimeout: boolean }} Failure
 * @typedef {{ file: string, seconds: number, passed: number, skipped: string[], failures: Failure[] }} FileResult
 */

/**
 * Whether time ran out before anything was compared: vitest's own limit, or a wait for nodes and commands (`TIMED_OUT`).
 * A poll that ends on a wrong value is no timeout, since a lost write looks just like that.
 * @param {TestError} error
 * @returns {boolean}
 */
export function isTimeout(error) {
  if (hasAssertion(error)) return false;
  return error.code === 'TIMED_OUT' || /^(Test|Hook) timed out in \d+ms/.test(error.message ?? '');
}

/** @type {(error: TestError | undefined) => boolean} */
function hasAssertion(error) {
  if (error === undefined || error === null) return false;
  return error.name === 'AssertionError' || hasAssertion(/** @type {TestError | undefined} */ (error.cause));
}

/**
 * @param {string} file
 * @param {readonly FileResult[]} results Of a whole run. A file may have several, from projects and unhandled errors.
 * @param {ReadonlySet<string> | null} allowedSkips As `file: test`. Null when any test may be skipped.
 * @returns {{ state: 'passed' | 'timed out' | 'failed', why: string }}
 */
export function verdictOf(file, results, allowedSkips) {
  const own = results.filter((result) => result.file === file);
  if (own.length === 0) return { state: 'failed', why: 'it has no result, so its process has died or never began' };
  const failures = own.flatMap(({ failures }) => failures);
  const failure = failures.find(({ isTimeout }) => !isTimeout) ?? failures[0];
  if (failure !== undefined)
    return { state: failure.isTimeout ? 'timed out' : 'failed', why: `${failure.test}\n${failure.details}` };
  const skip = own.flatMap(({ skipped }) => skipped).find((test) => allowedSkips?.has(`${file}: ${test}`) === false);
  if (skip === undefined) return { state: 'passed', why: '' };
  const cure = 'Run ".ci/install release", or add the test to test/allowed-skips.txt.';
  return { state: 'failed', why: `${skip}\nIt must not be skipped. ${cure}` };
}

// Adds up what a test run has written, and names what was skipped with its reason (which is in its name).
import { readFileSync } from 'node:fs';
import { relative } from 'node:path';
import { recordFailure } from './test-failures.js';

/** False when a test failed. With STRICT_SKIPS=1, as in .ci/run, also for a skip that test/allowed-skips.txt lacks. */
export function summarize(report) {
  const { numPassedTests: passed, numFailedTests: failed, testResults } = JSON.parse(readFileSync(report, 'utf8'));
  const skipped = testResults.flatMap(skipsOf);
  const counts = new Map();
  for (const { line } of skipped) counts.set(line, (counts.get(line) ?? 0) + 1);
  for (const [line, count] of counts) console.log(`skipped: ${line}${count > 1 ? ` [${count} tests]` : ''}`);
  console.log(`${passed} passed, ${failed} failed, ${skipped.length} skipped`);

  const allowed = new Set(readFileSync('test/allowed-skips.txt', 'utf8').split('\n'));
  const unexpected = process.env.STRICT_SKIPS === '1' ? skipped.filter(({ id }) => !allowed.has(id)) : [];
  if (unexpected.length > 0) {
    console.error(
      'These tests must not be skipped. Install what they need, or add their lines to test/allowed-skips.txt:',
    );
    for (const { id } of unexpected) console.error(id);
    recordFailure(`${unexpected.length} tests were skipped, first ${unexpected[0].id}`);
  }
  return failed === 0 && passed > 0 && unexpected.length === 0;
}

function skipsOf({ name, assertionResults }) {
  const file = relative('.', name);
  return assertionResults
    .filter(({ status }) => status !== 'passed' && status !== 'failed')
    .map(({ title, fullName, ancestorTitles }) => {
      // A suite that says why it is skipped stands for its tests.
      const shown = ancestorTitles.find((suite) => suite.includes('(skipped')) ?? title;
      return { id: `${file}: ${fullName}`, line: `${file}: ${shown}` };
    });
}

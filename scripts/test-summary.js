// Adds up what the test runs have written, names what was skipped with its reason (which is in its name), says what the torture run
// has shown, and fails when anything failed. With STRICT_SKIPS=1, as in .ci/run, so does a skip that test/allowed-skips.txt lacks.
import { readFileSync } from 'node:fs';
import { relative } from 'node:path';
import { fileURLToPath } from 'node:url';

const root = fileURLToPath(new URL('..', import.meta.url));
const read = (path) => readFileSync(`${root}/${path}`, 'utf8');

let passed = 0;
let failed = 0;
const skipped = [];
for (const project of ['unit', 'end-to-end']) {
  const results = JSON.parse(read(`coverage/${project}.json`));
  passed += results.numPassedTests;
  failed += results.numFailedTests;
  for (const { name, assertionResults } of results.testResults) {
    const file = relative(root, name);
    for (const { status, title, fullName, ancestorTitles } of assertionResults) {
      if (status === 'passed' || status === 'failed') continue;
      // A suite that says why it is skipped stands for its tests.
      const shown = ancestorTitles.find((suite) => suite.includes('(skipped')) ?? title;
      skipped.push({ id: `${file}: ${fullName}`, line: `${file}: ${shown}` });
    }
  }
}
const counts = new Map();
for (const { line } of skipped) counts.set(line, (counts.get(line) ?? 0) + 1);
for (const [line, count] of counts) console.log(`skipped: ${line}${count > 1 ? ` [${count} tests]` : ''}`);

const torture = JSON.parse(read('coverage/torture.json'));
console.log(
  `torture: ${torture.verdict}, ${torture.operations} operations, ${torture.acknowledged} writes acknowledged, ` +
    `${torture.lost} lost, ${torture.unknown} unknown, seed ${torture.seed}`,
);
if (torture.verdict !== 'valid') failed += 1;
console.log(`${passed} passed, ${failed} failed, ${skipped.length} skipped`);

const allowed = new Set(read('test/allowed-skips.txt').split('\n'));
const unexpected = process.env.STRICT_SKIPS === '1' ? skipped.filter(({ id }) => !allowed.has(id)) : [];
if (unexpected.length > 0) {
  console.error(
    'These tests must not be skipped. Install what they need, or add their lines to test/allowed-skips.txt:',
  );
  for (const { id } of unexpected) console.error(id);
}
process.exit(failed === 0 && passed > 0 && unexpected.length === 0 ? 0 : 1);

// What vitest.config.ts plugs in: the order of the files, and a record of how each has ended.
import { appendFileSync } from 'node:fs';
import { relative } from 'node:path';
import { BaseSequencer } from 'vitest/node';
import { secondsOf } from './durations.js';
import { DETAILS_CHARACTERS_MAX } from './last-lines.js';
import { isTimeout } from './verdict.js';

/** @import { TestModule, TestSpecification } from 'vitest/node' */
/** @import { Failure, FileResult, TestError } from './verdict.js' */

/** So that no core waits for a long file at the end. */
export class LongestFirst extends BaseSequencer {
  /**
   * @override
   * @param {TestSpecification[]} files
   */
  async sort(files) {
    // The short ones stay together by project, since its files can then share a process.
    const byProject = await super.sort(files);
    return byProject.sort((a, b) => secondsOf(relative('.', b.moduleId)) - secondsOf(relative('.', a.moduleId)));
  }
}

/** Writes a line of JSON as each file ends, so that an interrupted run keeps its results. */
export class ResultsReporter {
  #path;

  /** @param {string} path */
  constructor(path) {
    this.#path = path;
  }

  /** @param {TestModule} module */
  onTestModuleEnd(module) {
    const tests = [...module.children.allTests()];
    const outside = [module, ...module.children.allSuites()].flatMap((suite) => suite.errors());
    const { setupDuration, collectDuration, duration } = module.diagnostic();
    this.#write({
      file: relative('.', module.moduleId),
      seconds: Math.round((setupDuration + collectDuration + duration) / 1_000),
      passed: tests.filter((test) => test.result().state === 'passed').length,
      skipped: tests.filter((test) => !['passed', 'failed'].includes(test.result().state)).map(nameOf),
      failures: [
        ...tests
          .filter((test) => test.result().state === 'failed')
          .flatMap((test) => (test.result().errors ?? []).map((error) => failureOf(nameOf(test), error))),
        ...outside.map((error) => failureOf('outside its tests', error)),
      ],
    });
  }

  /** @type {(modules: unknown, errors: readonly (TestError & { VITEST_TEST_PATH?: string })[]) => void} */
  onTestRunEnd(_modules, errors) {
    for (const error of errors) {
      const file = relative('.', error.VITEST_TEST_PATH ?? 'vitest');
      const failure = { ...failureOf('unhandled error', error), isTimeout: false };
      this.#write({ file, seconds: 0, passed: 0, skipped: [], failures: [failure] });
    }
  }

  /** @param {FileResult} result */
  #write(result) {
    appendFileSync(this.#path, `${JSON.stringify(result)}\n`);
  }
}

/** @param {{ fullName: string }} test */
function nameOf({ fullName }) {
  return fullName.replaceAll(' > ', ' ');
}

/** @type {(test: string, error: TestError) => Failure} */
function failureOf(test, error) {
  const { message = '', diff = '', stacks = [] } = error;
  const places = stacks.slice(0, 3).map(({ file, line }) => `  at ${relative('.', file)}:${line}`);
  const details = [`${message}\n${diff}`.trim().slice(0, DETAILS_CHARACTERS_MAX), ...places].join('\n');
  return { test, details, isTimeout: isTimeout(error) };
}

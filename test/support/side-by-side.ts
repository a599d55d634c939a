/**
 * For tests that run at the same time as others of their file. Vitest's own `onTestFinished` and `expect.poll` belong to the
 * test that was begun last; these belong to the test that calls them, also through helpers.
 */
import { AsyncLocalStorage } from 'node:async_hooks';
import { aroundEach, describe, type TestContext } from 'vitest';

const current = new AsyncLocalStorage<TestContext>();
aroundEach((run, context) => current.run(context, run));

function context(): TestContext {
  const found = current.getStore();
  if (found === undefined) throw new Error('no test is running');
  return found;
}

export const onTestFinished: TestContext['onTestFinished'] = (...args) => context().onTestFinished(...args);
export const poll: TestContext['expect']['poll'] = (...args) => context().expect.poll(...args);

/** Its tests follow each other, beside those of the lanes next to it. For tests that mostly wait. */
export function lane(name: string, tests: () => void): void {
  describe.concurrent(name, () => {
    describe('in turn', { concurrent: false }, tests);
  });
}

/** Every request that has failed. Each is appended to a file at once, so that a run that ends by a failure has its cause too. */
import { appendFileSync, existsSync, readFileSync, writeFileSync } from 'node:fs';

export interface Failure {
  readonly time: string;
  readonly step: string;
  /** Since the step began. */
  readonly second: number;
  readonly door: string;
  readonly request: string;
  /** Since the request was due, where that is known. */
  readonly waited_ms?: number;
  readonly error: string;
}

/** The report has so many causes, and the file all. */
const CAUSES_MAX = 40;

export class FailureLog {
  /** Since the step began. */
  count = 0;
  readonly #path: string;
  #step = { name: 'start', at_ms: performance.now() };

  constructor(path: string, isResumed: boolean) {
    this.#path = path;
    if (!isResumed || !existsSync(path)) writeFileSync(path, '');
  }

  beginStep(name: string): void {
    this.#step = { name, at_ms: performance.now() };
    this.count = 0;
  }

  add(door: string, request: string, error: unknown, due_ms?: number): void {
    const now_ms = performance.now();
    const failure: Failure = {
      time: new Date().toISOString(),
      step: this.#step.name,
      second: Math.round(now_ms - this.#step.at_ms) / 1_000,
      door,
      request,
      ...(due_ms !== undefined && { waited_ms: Math.round(now_ms - due_ms) }),
      error: textOf(error),
    };
    this.count += 1;
    appendFileSync(this.#path, `${JSON.stringify(failure)}\n`);
  }

  /** Lines for the report, one for each cause. */
  summary(): string[] {
    const causes = new Map<string, { first: Failure; count: number }>();
    for (const line of readFileSync(this.#path, 'utf8').split('\n').slice(0, -1)) {
      const failure = JSON.parse(line) as Failure;
      const cause = [failure.step, failure.door, failure.request, failure.error].join().replace(/\d+/g, '');
      const { first, count } = causes.get(cause) ?? { first: failure, count: 0 };
      causes.set(cause, { first, count: count + 1 });
    }
    if (causes.size === 0) return ['No request failed.'];
    const rows = [...causes.values()].slice(0, CAUSES_MAX).map(({ first, count }) => {
      const error = first.error.replace(/[\s|]+/g, ' ').slice(0, 300);
      return `| ${[first.step, first.second.toFixed(1), first.door, first.request, count, error].join(' | ')} |`;
    });
    return ['| step | first at second | door | request | failed | error |', '|---|--:|---|---|--:|---|', ...rows];
  }
}

/** The drivers keep what the nodes have answered beside their own message. */
function textOf(error: unknown): string {
  const { code, cause, lastNodeError, innerError, innerErrors } = Object(error) as Record<string, unknown>;
  const inner = [cause, lastNodeError, innerError, ...Object.values(Object(innerErrors))].filter(Boolean);
  return [`${error}${code === undefined ? '' : ` (code ${code})`}`, ...inner.map(textOf)].join('; because of ');
}

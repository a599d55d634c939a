/**
 * The signals that ask a process to end, as people and supervisors send them.
 *
 * `timeout`, systemd and `kill -- -PGID` reach a whole process group, so a process gets the same request twice within
 * milliseconds: from them, and from its parent. Supervisors also repeat SIGTERM, and have SIGKILL for when they will
 * wait no longer. Only a Ctrl-C that comes clearly later is somebody in a hurry.
 */

/** Further requests within this time are the first one, heard again. */
const SAME_REQUEST_MS = 1_000;

export interface StopSignals {
  readonly asked: boolean;
  /** Resolves at the first request: end cleanly. */
  readonly first: Promise<NodeJS.Signals>;
  /** Resolves when somebody presses Ctrl-C again later: end now. */
  readonly second: Promise<NodeJS.Signals>;
}

/**
 * Listens to `signals` from now on. SIGHUP ends only what runs in a terminal: Node.js forgets that `nohup` had the signal
 * ignored, but `nohup` also takes the terminal away from input and output. A script's background job has lost only the first.
 */
export function listenForStop(signals: readonly NodeJS.Signals[]): StopSignals {
  const hasTerminal = [process.stdin, process.stdout, process.stderr].some(({ isTTY }) => isTTY === true);
  const { promise: first, resolve: tellFirst } = settledFromOutside();
  const { promise: second, resolve: tellSecond } = settledFromOutside();
  let firstAt_ms: number | undefined;
  const hear = (signal: NodeJS.Signals): void => {
    if (signal === 'SIGHUP' && !hasTerminal) return;
    const now_ms = performance.now();
    if (firstAt_ms === undefined) {
      firstAt_ms = now_ms;
      tellFirst(signal);
    } else if (signal === 'SIGINT' && now_ms - firstAt_ms > SAME_REQUEST_MS) tellSecond(signal);
  };
  for (const signal of signals) process.on(signal, hear);
  return {
    get asked() {
      return firstAt_ms !== undefined;
    },
    first,
    second,
  };
}

function settledFromOutside(): { promise: Promise<NodeJS.Signals>; resolve: (signal: NodeJS.Signals) => void } {
  let resolve: (signal: NodeJS.Signals) => void = () => undefined;
  const promise = new Promise<NodeJS.Signals>((settle) => {
    resolve = settle;
  });
  return { promise, resolve };
}

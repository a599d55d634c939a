import type { RefObject } from 'preact';
import { useEffect, useLayoutEffect, useRef, useState } from 'preact/hooks';
import { type ApiError, asApiError } from './api.ts';

const RETRY_MS = 3_000;

export interface Loaded<Value> {
  /** The last one that came; it stays when a later request fails. */
  readonly value: Value | undefined;
  readonly error: ApiError | undefined;
  reload(): void;
}

/** Loads whenever `key` changes, and again `interval_ms` after each answer, or sooner after an error. A hidden tab asks for nothing. */
export function useLoaded<Value>(key: string, load: () => Promise<Value>, interval_ms?: number): Loaded<Value> {
  const [state, setState] = useState<{ key: string; value?: Value | undefined; error?: ApiError }>({ key });
  const [round, setRound] = useState(0);
  const latest = useRef({ load, interval_ms });
  latest.current = { load, interval_ms };
  useEffect(() => {
    const over = new AbortController();
    let timer: ReturnType<typeof setTimeout> | undefined;
    const next = async (): Promise<void> => {
      if (document.hidden) {
        document.addEventListener('visibilitychange', next, { once: true, signal: over.signal });
        return;
      }
      const outcome = await latest.current.load().then(
        (value) => ({ value }),
        (error: unknown) => ({ error: asApiError(error) }),
      );
      if (over.signal.aborted) return;
      setState((before) => ({ key, value: before.key === key ? before.value : undefined, ...outcome }));
      const wait_ms = latest.current.interval_ms;
      if (wait_ms !== undefined) timer = setTimeout(next, 'error' in outcome ? Math.min(wait_ms, RETRY_MS) : wait_ms);
    };
    void next();
    return () => {
      over.abort();
      clearTimeout(timer);
    };
  }, [key, round]);
  const { value, error } = state.key === key ? state : {};
  return { value, error, reload: () => setRound((before) => before + 1) };
}

export interface Task {
  readonly isBusy: boolean;
  readonly error: ApiError | undefined;
  run(work: () => Promise<unknown>): void;
}

/** Work that somebody has asked for. */
export function useTask(): Task {
  const [state, setState] = useState<Omit<Task, 'run'>>({ isBusy: false, error: undefined });
  const run = (work: () => Promise<unknown>): void => {
    setState({ isBusy: true, error: undefined });
    work().then(
      () => setState({ isBusy: false, error: undefined }),
      (error: unknown) => setState({ isBusy: false, error: asApiError(error) }),
    );
  };
  return { ...state, run };
}

/** The width in pixels of the element that is given the reference. */
export function useWidth(): [RefObject<HTMLDivElement | null>, number] {
  const element = useRef<HTMLDivElement>(null);
  const [width, setWidth] = useState(0);
  useLayoutEffect(() => {
    const observer = new ResizeObserver(([entry]) => setWidth(Math.floor(entry?.contentRect.width ?? 0)));
    if (element.current !== null) observer.observe(element.current);
    return () => observer.disconnect();
  }, []);
  return [element, width];
}

/** The segments of `#/data/redis`. */
export function useRoute(): string[] {
  const [hash, setHash] = useState(location.hash);
  useLayoutEffect(() => {
    const changed = (): void => setHash(location.hash);
    addEventListener('hashchange', changed);
    return () => removeEventListener('hashchange', changed);
  }, []);
  return hash.split('/').slice(1);
}

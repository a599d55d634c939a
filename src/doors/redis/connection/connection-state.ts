/**
 * How far a connection is from its end, and whether its input flows.
 *
 *   open -> ended -> closing -> closed          A connection may skip stages, and never goes back.
 */

export const Stage = {
  open: 0,
  /** The client has closed its side. The requests that have arrived are still taken. */
  ended: 1,
  /** No request is taken and no message is queued. The socket is closed behind the last reply. */
  closing: 2,
  /** Nothing is written, and the door has forgotten the connection. */
  closed: 3,
} as const;
export type Stage = (typeof Stage)[keyof typeof Stage];

/** Back-pressure, as it was decided when requests were last taken. */
export const Flow = {
  /** The socket is read, and no limit keeps requests from being taken. */
  free: 0,
  /** The socket is not read until its requests fit into the node's window. */
  awaitsMemory: 1,
  /** Requests wait for the client to read its replies. The socket is read, since the client may send its whole pipeline first. */
  buffering: 2,
  /** Requests may wait, and the socket is not read. */
  stopped: 3,
} as const;
export type Flow = (typeof Flow)[keyof typeof Flow];

/** `isPaused`: no request may be taken. `mayBuffer`: a client that has logged in has to read its replies first. */
export function flowOf(isPaused: boolean, mayBuffer: boolean, fitsWindow: boolean): Flow {
  if (!isPaused) return fitsWindow ? Flow.free : Flow.awaitsMemory;
  return mayBuffer && fitsWindow ? Flow.buffering : Flow.stopped;
}

export class ConnectionState {
  #stage: Stage = Stage.open;
  flow: Flow = Flow.free;

  get stage(): Stage {
    return this.#stage;
  }

  /** Does nothing if the connection is there or further already. */
  advanceTo(stage: Stage): void {
    if (stage > this.#stage) this.#stage = stage;
  }

  /** Also once it is closed. */
  get isClosing(): boolean {
    return this.#stage >= Stage.closing;
  }

  get isClosed(): boolean {
    return this.#stage === Stage.closed;
  }

  /** Requests that have arrived may be waiting to be taken. */
  get isPaused(): boolean {
    return this.flow === Flow.buffering || this.flow === Flow.stopped;
  }

  get readsSocket(): boolean {
    return this.flow === Flow.free || this.flow === Flow.buffering;
  }
}

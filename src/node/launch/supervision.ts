/** What a node process and the process that started it say to each other over their IPC channel. */
import type { Lab, LabRequest } from '../../admin/console-api.ts';
import type { ErrorCode } from '../../base/errors.ts';

export interface ReportedError {
  readonly code: ErrorCode;
  readonly text: string;
  readonly cure: string;
}

export interface ProcessId {
  readonly number: number;
  readonly pid: number;
}

/** From the node to its parent. */
export type ChildReport =
  | { readonly type: 'listening' }
  | { readonly type: 'ready'; readonly line: string }
  | ({ readonly type: 'failed' } & ReportedError)
  /** The cluster has taken it off its list. It ends next. */
  | { readonly type: 'removed' }
  /** From a machine's supervisor, whenever one of its processes has started or ended. `self` is its own id. */
  | { readonly type: 'processes'; readonly self: number; readonly pids: readonly ProcessId[] }
  /** From a machine's supervisor: a process has failed, and is started again. One that was killed has not failed. */
  | { readonly type: 'process-failed'; readonly text: string }
  | { readonly type: 'lab-request'; readonly id: number; readonly request: LabRequest };

/** From `folkmoot up` to a node. */
export type ParentOrder =
  | { readonly type: 'offer-lab' }
  /** Log only errors from now on. */
  | { readonly type: 'quiet' }
  | { readonly type: 'lab-reply'; readonly id: number; readonly reply: Lab | ReportedError }
  /** Exchange nothing with the nodes of these names. */
  | { readonly type: 'block'; readonly nodes: readonly string[] };

export function isChildReport(message: unknown): message is ChildReport {
  if (typeof message !== 'object' || message === null || !('type' in message)) return false;
  return ['listening', 'ready', 'failed', 'removed', 'processes', 'process-failed', 'lab-request'].includes(
    String(message.type),
  );
}

/** Tells the parent, when there is one; resolves when it has left this process. */
export function report(message: ChildReport): Promise<void> {
  return new Promise((resolve) => {
    if (process.send === undefined || !process.connected) resolve();
    else process.send(message, undefined, undefined, () => resolve());
  });
}

/**
 * Typed calls between members, for everything off the hot paths. A `Procedure` declares its name and
 * the shapes of its argument and result; both are JSON, and are checked where they arrive.
 *
 * Request: `[name, argument]`. Reply: `[result]`, or `[]` when the node cannot answer.
 */
import { assert } from '../../base/assert.ts';
import type { Clock } from '../../base/clock.ts';
import { parseJson, type Shape } from '../../base/shape.ts';
import { type ClusterVersion, FLOOR_VERSION } from '../cluster-version.ts';
import { type NodeId, type Router, Service } from '../view.ts';

export interface Procedure<Argument, Result> {
  readonly name: string;
  /** The version that introduced it, if that is above the floor. Older nodes are not asked. */
  readonly since?: ClusterVersion;
  readonly argument: Shape<Argument>;
  readonly result: Shape<Result>;
}

/** Null: this node cannot answer now. It does not throw; if it does, that is a bug and ends the process. */
export type Handler<Argument, Result> = (argument: Argument, from: NodeId) => Result | null | Promise<Result | null>;

export interface RpcOptions {
  readonly clock: Clock;
  readonly calls: Pick<Router, 'call' | 'serve'>;
  readonly self: () => NodeId;
  /** The newest version that a peer speaks; 0 while it is not connected. */
  readonly versionOf: (node: NodeId) => number;
}

export class Rpc {
  readonly #options: RpcOptions;
  readonly #handlers = new Map<string, Handler<unknown, unknown>>();

  constructor(options: RpcOptions) {
    this.#options = options;
    options.calls.serve(Service.rpc, async (from, request, respond) => {
      const [name, argument] = parse(request);
      const result = await this.#handle(String(name), argument, from);
      respond(encode(result === null ? [] : [result]));
    });
  }

  serve<Argument, Result>(procedure: Procedure<Argument, Result>, handler: Handler<Argument, Result>): void {
    assert(!this.#handlers.has(procedure.name), 'a procedure has one handler');
    this.#handlers.set(procedure.name, (value, from) => (procedure.argument(value) ? handler(value, from) : null));
  }

  /**
   * `node` may be this one. Resolves with null when there is no result within `timeout_ms`: the node is unreachable,
   * too old or unable. It may have acted all the same.
   */
  call<Argument, Result>(
    node: NodeId,
    procedure: Procedure<Argument, Result>,
    argument: Argument,
    timeout_ms: number,
  ): Promise<Result | null> {
    const { clock, calls, self, versionOf } = this.#options;
    if (node !== self() && versionOf(node) < (procedure.since ?? FLOOR_VERSION)) return Promise.resolve(null);
    return new Promise((resolve) => {
      const timer = clock.after(timeout_ms, () => resolve(null));
      const finish = (result: unknown): void => {
        timer.cancel();
        resolve(procedure.result(result) ? result : null);
      };
      if (node === self()) void this.#handle(procedure.name, argument, node).then(finish);
      else
        calls.call(node, Service.rpc, encode([procedure.name, argument]), (reply) => finish(reply && parse(reply)[0]));
    });
  }

  async #handle(name: string, argument: unknown, from: NodeId): Promise<unknown> {
    return (await this.#handlers.get(name)?.(argument, from)) ?? null;
  }
}

function encode(items: readonly unknown[]): Buffer {
  return Buffer.from(JSON.stringify(items), 'utf8');
}

function parse(bytes: Buffer): unknown[] {
  const value = parseJson(bytes);
  return Array.isArray(value) ? value : [];
}

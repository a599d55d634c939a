/**
 * Keeps the commands of a partition in the order in which they reached its leader while a write waits for the disk. A command stands in
 * the queues of all its partitions, and goes on when it is the first in each. It joins them at one moment, so there is no deadlock.
 */
import { assert } from '../../../base/assert.ts';
import type { ByteKey } from '../../../storage/ordered-store.ts';
import { Outcome, RefusedError } from '../../../tablet/operation.ts';
import type { RowCommand, RowMutation } from '../rows/commands.ts';
import { ROW_VALUE, rowKey } from '../rows/layout.ts';

const QUEUED_MAX = 10_000;

export interface QueuedCommand {
  readonly command: RowCommand;
  /** Submits it again. False when it waits for the disk, and keeps its place. */
  proceed(): boolean;
}

export class PartitionQueues {
  readonly #queues = new Map<ByteKey, QueuedCommand[]>();
  readonly #partitions = new Map<QueuedCommand, readonly ByteKey[]>();

  /** True when it has to wait behind others, whom it then joins. Throws when too many wait. */
  holdsUp(operation: QueuedCommand): boolean {
    if (this.#queues.size === 0 || this.#partitions.has(operation)) return false;
    if (!partitionsOf(operation.command).some((partition) => this.#queues.has(partition))) return false;
    if (this.#partitions.size >= QUEUED_MAX)
      throw new RefusedError('too many commands wait for the disk', Outcome.overloaded);
    this.join(operation);
    return true;
  }

  has(operation: QueuedCommand): boolean {
    return this.#partitions.has(operation);
  }

  join(operation: QueuedCommand): void {
    if (this.#partitions.has(operation)) return;
    const partitions = [...new Set(partitionsOf(operation.command))];
    this.#partitions.set(operation, partitions);
    for (const partition of partitions) {
      const queue = this.#queues.get(partition);
      if (queue === undefined) this.#queues.set(partition, [operation]);
      else queue.push(operation);
    }
  }

  /** The disk has answered: the command goes on, and then those that waited only for it. */
  resume(first: QueuedCommand): void {
    const ready = [first];
    for (const operation of ready) {
      const partitions = this.#partitions.get(operation);
      if (!operation.proceed() || partitions === undefined) continue;
      this.#partitions.delete(operation);
      for (const partition of partitions) {
        const queue = this.#queues.get(partition) as QueuedCommand[];
        const left = queue.shift();
        assert(left === operation, 'a command leaves its queues as their first');
        const [next] = queue;
        if (next === undefined) this.#queues.delete(partition);
        else if (this.#partitions.get(next)?.every((each) => this.#queues.get(each)?.[0] === next)) ready.push(next);
      }
    }
  }
}

function partitionsOf(command: RowCommand): ByteKey[] {
  if (command.kind !== 'read') return mutationsOf(command).map(({ partition }) => partition);
  return command.source.kind === 'partition' ? [command.source.partition] : [];
}

/** The stored keys of the rows that it changes one by one. */
export function changedRows(command: RowCommand): ByteKey[] {
  return mutationsOf(command).flatMap(({ partition, changes }) =>
    changes.flatMap((change) => ('clustering' in change ? rowKey(partition, change.clustering) + ROW_VALUE : [])),
  );
}

/** Those of the tablet that the command is sent to. */
function mutationsOf(command: RowCommand): readonly RowMutation[] {
  switch (command.kind) {
    case 'write':
      return command.mutations;
    case 'part':
    case 'stamp':
    case 'trial':
      return command.write.mutations;
    case 'batch':
      return command.parts[0]?.write.mutations ?? [];
    default:
      return [];
  }
}

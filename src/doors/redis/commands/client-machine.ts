/** The sub-commands of CLIENT that concern other connections. On the single-endpoint port they reach all processes of the machine. */
import { clientErrorText } from '../protocol/errors.ts';
import { ReplyWriter } from '../protocol/reply-writer.ts';
import type { Request } from '../protocol/request.ts';
import type { ClientConnection, DoorServices } from '../server/connection-view.ts';
import type { ClientsFound } from '../server/sibling-clients.ts';
import type { CommandSpec } from '../table/command-spec.ts';

/** For whom a process performs such a command. */
export interface Caller {
  readonly door: DoorServices;
  /** Undefined when another process has passed the command on. */
  readonly connection?: ClientConnection;
  /** The other processes perform it too, so the ids of their clients are no error. */
  readonly isForMachine: boolean;
}

export interface ClientsCommand {
  /** This process's part. Throws `ReplyError` for wrong words, before it changes anything. */
  perform(caller: Caller, request: Request): ClientsFound;
  /** From what all processes have found together. `words` counts those of the request. */
  write(reply: ReplyWriter, found: ClientsFound, words: number): void;
}

export const NONE_FOUND: ClientsFound = { count: 0, lines: '' };

export function sharesPort({ kind, door }: ClientConnection): boolean {
  return kind === 'single' && door.siblings.others().length > 0;
}

/** A transaction cannot wait for other processes, so there the command acts on this one alone. */
export function waysOf({ perform, write }: ClientsCommand): Pick<CommandSpec, 'answer' | 'start' | 'startsIf'> {
  return {
    answer: (connection, request, reply) =>
      write(reply, perform({ door: connection.door, connection, isForMachine: false }, request), request.count),
    startsIf: sharesPort,
    start(connection, request, pending) {
      const { door, resp3 } = connection;
      const words = request.count;
      const own = perform({ door, connection, isForMachine: true }, request);
      const finish = (others: readonly ClientsFound[]): void => {
        const found = others.reduce((a, b) => ({ count: a.count + b.count, lines: a.lines + b.lines }), own);
        const reply = new ReplyWriter();
        pending.finishMerged(reply, resp3, () => write(reply, found, words));
      };
      door.siblings
        .ask(request)
        .then(finish)
        .catch((error: unknown) => {
          const text = clientErrorText(error);
          if (text === undefined) throw error;
          pending.finishError(text);
        });
    },
  };
}

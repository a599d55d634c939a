/**
 * The connections of the other processes of this machine. They share the single-endpoint port, so a client takes them for those of
 * one server: CLIENT LIST, KILL, UNBLOCK and PAUSE act on all of them.
 */
import { count, listOf, recordOf, type TypeOf, text } from '../../../base/shape.ts';
import { processesOf } from '../../../cluster/machines.ts';
import type { Procedure, Rpc } from '../../../cluster/transport/rpc.ts';
import type { NodeView, Router } from '../../../cluster/view.ts';
import { clientErrorText, replyError } from '../protocol/errors.ts';
import { Request } from '../protocol/request.ts';

/** What a command has found in one process: how many connections it concerned, and their lines for CLIENT LIST. */
const clientsFound = recordOf({ count, lines: text });
export type ClientsFound = TypeOf<typeof clientsFound>;

/** The argument is the command's words, in Latin-1. */
const CLIENT_COMMAND: Procedure<readonly string[], ClientsFound> = {
  name: 'redis-clients',
  argument: listOf(text),
  result: clientsFound,
};

export class SiblingClients {
  readonly #router: Pick<Router, 'view'>;
  readonly #rpc: Rpc;
  readonly #deadline_ms: number;

  constructor(
    router: Pick<Router, 'view'>,
    rpc: Rpc,
    deadline_ms: number,
    perform: (request: Request) => ClientsFound,
  ) {
    this.#router = router;
    this.#rpc = rpc;
    this.#deadline_ms = deadline_ms;
    rpc.serve(CLIENT_COMMAND, (words) => {
      try {
        return perform(Request.from(words.map((word) => Buffer.from(word, 'latin1'))));
      } catch (error) {
        // The sender has checked the words, so only a change since then refuses them, such as a removed user.
        if (clientErrorText(error) === undefined) throw error;
        return { count: 0, lines: '' };
      }
    });
  }

  /** Empty on a machine with one process. */
  others(): NodeView[] {
    const { nodes, self } = this.#router.view();
    return processesOf(nodes, self).filter(({ id }) => id !== self);
  }

  /** Has the other processes perform the command. Rejects with `ReplyError` if a living one does not answer. */
  async ask(request: Request): Promise<ClientsFound[]> {
    const words = Array.from({ length: request.count }, (_, index) => request.string(index));
    const living = this.others().filter(({ alive }) => alive);
    const answers = await Promise.all(
      living.map(({ id }) => this.#rpc.call(id, CLIENT_COMMAND, words, this.#deadline_ms)),
    );
    const silent = living.find((_, at) => answers[at] === null);
    if (silent !== undefined)
      throw replyError(`TRYAGAIN the process ${silent.name} does not answer; the others have performed the command`);
    return answers.filter((answer) => answer !== null);
  }
}

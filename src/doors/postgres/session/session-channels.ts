/** The channels of one session: how LISTEN and UNLISTEN get from its backend to the shared listener (listeners.ts). */
import type { ServerConnection } from '../pool/server-connection.ts';
import type { Effects } from '../sql/statement-effects.ts';
import { ChannelHandover } from './channel-handover.ts';
import type { ListeningSession } from './listeners.ts';
import type { SessionContext } from './session-context.ts';
import { readCommitted } from './settings.ts';

const NONE: readonly string[] = [];

export class SessionChannels {
  /** Null but while both connections listen. */
  handover: ChannelHandover | null = null;
  readonly #session: ListeningSession;
  readonly #host: SessionContext;
  /** Channels of UNLISTEN: sent, run in the open transaction, and committed. */
  readonly #sent: string[] = [];
  readonly #run: string[] = [];
  readonly #committed: string[] = [];

  constructor(session: ListeningSession, host: SessionContext) {
    this.#session = session;
    this.#host = host;
  }

  note({ unlisten }: Effects): void {
    for (const channel of unlisten) this.#sent.push(channel);
  }

  /** `noteTag` is to be called. */
  get followsTags(): boolean {
    return this.#sent.length + this.#run.length > 0;
  }

  /** Of a CommandComplete. Going back to a savepoint counts as a rollback: to hear too much is the lesser harm. */
  noteTag(tag: string): void {
    if (tag === 'UNLISTEN') this.#run.push(...this.#sent.splice(0, 1));
    else if (tag === 'COMMIT') for (const channel of this.#run.splice(0)) this.#committed.push(channel);
    else if (tag === 'ROLLBACK') this.#run.length = 0;
  }

  /** PostgreSQL passes over the rest of the request, so the next tag may be that of another UNLISTEN. */
  noteError(): void {
    this.#sent.length = 0;
    this.#run.length = 0;
  }

  /** `renewed`: a later LISTEN has named them, so they are heard without a break. */
  transactionEnded(renewed = NONE): void {
    if (!this.followsTags && this.#committed.length === 0) return;
    this.#sent.length = 0;
    const named = [...this.#committed.splice(0), ...this.#run.splice(0)];
    for (const channel of named.includes('*') ? [...this.#session.channels] : named)
      if (!renewed.includes(channel)) this.#host.listeners.unlisten(this.#session, channel);
  }

  unlistenAll(): void {
    this.#host.listeners.unlisten(this.#session, '*');
  }

  /** What the backend listens to is heard for the session when `done` gets true, and the backend listens to nothing. */
  moveFrom(connection: ServerConnection, done: (isMoved: boolean) => void): void {
    const session = this.#session;
    connection.work(readCommitted('SELECT pg_catalog.pg_listening_channels()'), (error, rows) => {
      if (error !== null) return done(false);
      const channels = rows.map(([channel]) => channel ?? '');
      this.transactionEnded(channels);
      const added = channels.filter((channel) => !session.channels.has(channel));
      if (channels.length === 0) return done(true);
      if (added.length === 0) return this.#stopListeningOn(connection, done);
      this.handover = new ChannelHandover(added);
      this.#host.listeners.listen(session, added, () => this.#stopListeningOn(connection, done));
    });
  }

  #stopListeningOn(connection: ServerConnection, done: (isMoved: boolean) => void): void {
    const { handover } = this;
    const moved = (): void => {
      this.handover = null;
      for (const bytes of handover?.untold() ?? []) this.#session.notify(bytes);
      done(true);
    };
    if (connection.isClosed) done(false);
    else {
      connection.work('UNLISTEN *', (error) => {
        if (error !== null) done(false);
        else if (handover?.hasTold) this.#host.listeners.flush(connection.database, moved);
        else moved();
      });
    }
  }
}

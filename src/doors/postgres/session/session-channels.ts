/** The channels of one session: how LISTEN and UNLISTEN get from its backend to the shared listener (listeners.ts). */
import { keptText } from '../../../base/kept-text.ts';
import type { ServerConnection } from '../pool/server-connection.ts';
import { Status } from '../protocol/codes.ts';
import { ALL, type Command } from '../sql/commands.ts';
import { ChannelHandover } from './channel-handover.ts';
import type { ClientOutput } from './client-output.ts';
import type { ListeningSession } from './listeners.ts';
import type { SessionContext } from './session-context.ts';
import { readCommitted } from './settings.ts';

/** A name of at most 63 bytes, with its entries here and in the shared listener. */
export const CHANNEL_BYTES = 300;

export class SessionChannels {
  /** Null but while both connections listen. */
  handover: ChannelHandover | null = null;
  /** An UNLISTEN has been sent that may yet be undone, so savepoints and rollbacks are commands too. */
  followsTransaction = false;
  readonly #session: ListeningSession;
  readonly #host: SessionContext;
  readonly #output: ClientOutput;
  /** The commands that have completed in the open transaction, from its first UNLISTEN on. */
  readonly #uncommitted: Command[] = [];
  #hasFailed = false;

  constructor(session: ListeningSession, host: SessionContext, output: ClientOutput) {
    this.#session = session;
    this.#host = host;
    this.#output = output;
  }

  /** The backend sees to its own channels. Only those of the shared listener have to be followed. */
  get isShared(): boolean {
    return this.#session.channels.size > 0;
  }

  get keptBytes(): number {
    return (this.#session.channels.size + this.#uncommitted.length) * CHANNEL_BYTES;
  }

  get #channels_max(): number {
    return Math.floor(this.#host.limits.sessionStateBytes_max / CHANNEL_BYTES);
  }

  /** Channels that a session has stay, so a new one is refused. */
  hasRoomFor(commands: readonly Command[]): boolean {
    const { channels } = this.#session;
    return (
      channels.size < this.#channels_max || commands.every(({ kind, name }) => kind !== 'listen' || channels.has(name))
    );
  }

  /** `noteTag` is to be called. */
  get awaitsCommit(): boolean {
    return this.#uncommitted.length > 0;
  }

  /** Before the session leaves channels: `done` is called when it has all that was notified until now, which may be at once. */
  catchUp(done: () => void): void {
    this.#host.listeners.flush(this.#session.database, () => {
      this.#output.secureNotifications();
      done();
    });
  }

  completed(command: Command): void {
    const { kind, name } = command;
    const uncommitted = this.#uncommitted;
    if (kind === 'release' || kind === 'rollback') {
      // A savepoint that is not here is older than all that is.
      const at = uncommitted.findLastIndex((each) => each.kind === 'savepoint' && each.name === name);
      const later = uncommitted.splice(kind === 'rollback' ? at + 1 : Math.max(at, 0));
      if (kind === 'release') for (const each of later) if (each.kind !== 'savepoint') uncommitted.push(each);
    } else if (kind === 'unlisten' ? this.isShared : this.awaitsCommit)
      uncommitted.push({ ...command, name: keptText(name) });
  }

  /** Of a CommandComplete that is no command's. The COMMIT of a failed transaction has the tag ROLLBACK. */
  noteTag(tag: string): void {
    if (tag === 'COMMIT') this.#commit();
    else if (tag === 'ROLLBACK') this.#uncommitted.length = 0;
  }

  noteError(): void {
    this.#hasFailed = true;
  }

  /** At each ReadyForQuery. A transaction without BEGIN ends here, and has no tag for that. */
  requestEnded(status: number, isLast: boolean): void {
    const hasFailed = this.#hasFailed;
    this.#hasFailed = false;
    if (status !== Status.idle) return;
    if (isLast) this.followsTransaction = false;
    if (hasFailed) this.#uncommitted.length = 0;
    else if (this.awaitsCommit) this.#commit();
  }

  /** A channel that a later LISTEN has named again is heard without a break. */
  #commit(): void {
    const left = new Set<string>();
    for (const { kind, name } of this.#uncommitted.splice(0)) {
      if (kind === 'listen') left.delete(name);
      else if (kind === 'unlisten') for (const each of name === ALL ? this.#session.channels : [name]) left.add(each);
    }
    this.#leave(left);
  }

  unlistenAll(): void {
    if (this.isShared) this.#leave(new Set(this.#session.channels));
  }

  #leave(channels: ReadonlySet<string>): void {
    this.#host.listeners.unlisten(this.#session, channels);
    this.#output.dropNotifications(channels);
  }

  /**
   * What the backend listens to is heard for the session when `done` gets true, and the backend listens to nothing. A transaction
   * that has committed cannot be refused: where it has gone far past the limit, `stay` is called instead, and nothing has moved.
   */
  moveFrom(connection: ServerConnection, done: (isMoved: boolean) => void, stay: () => void): void {
    const session = this.#session;
    const moved_max = 2 * this.#channels_max;
    connection.work(
      readCommitted(`SELECT pg_catalog.pg_listening_channels() LIMIT ${moved_max + 1}`),
      (error, rows) => {
        if (error !== null) return done(false);
        const channels = rows.map(([channel]) => channel ?? '');
        const added = channels.filter((channel) => !session.channels.has(channel));
        if (channels.length === 0) return done(true);
        if (session.channels.size + added.length > moved_max) return stay();
        if (added.length === 0) return this.#stopListeningOn(connection, done);
        this.#host.memory.noteTraffic(added.length * CHANNEL_BYTES);
        this.handover = new ChannelHandover(added);
        this.#host.listeners.listen(session, added, () => this.#stopListeningOn(connection, done));
      },
    );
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

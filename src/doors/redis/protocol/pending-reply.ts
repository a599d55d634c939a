/**
 * A reply that has its place in the order of a connection and is filled in now or later. A connection keeps them as a
 * linked list, so that taking one off the front costs nothing and nothing is moved.
 */
import { ErrorText, oneLine, ReplyTooLongError } from './errors.ts';
import { Constant, ReplyForm, type ReplyHolder, type ReplyWriter } from './reply-writer.ts';

/** What a leader has to know of the client whose command it evaluates. */
export interface Requester {
  /** CLIENT NO-TOUCH. */
  readonly noTouch: boolean;
  /** Its id if it tracks keys with NOLOOP, otherwise 0. */
  readonly noLoopId: number;
  /** Its node, if that is another one. */
  readonly node?: number;
  /** The id of its lane on that node. */
  readonly laneId?: number;
  /** Its address, if it is connected to this node. */
  readonly remote?: string;
  /** Its connection is closed, not just the client's side of it: no reply will be read. */
  readonly isGone?: boolean;
}

/** Who waits for a reply: a connection, a command that is spread over tablets, or another node's request. */
export interface ReplyOwner {
  /** A connection's address and name. */
  readonly remote?: string;
  readonly name?: string;
  readonly requester?: Requester;
  replyReady(reply: PendingReply): void;
}

export class PendingReply implements ReplyHolder {
  replyForm: ReplyForm = ReplyForm.none;
  replyBuffer: Buffer = Constant.empty;
  replyStart = 0;
  replyEnd = 0;
  /** The reply after this one on the connection. */
  next: PendingReply | undefined = undefined;
  done = false;
  /** CLIENT REPLY OFF or SKIP: takes its place, but sends nothing. */
  silent = false;
  /** Its latency is being sampled. */
  isTimed = false;
  /** What it counts against the connection's bytes in flight. */
  weight = 0;
  readonly owner: ReplyOwner;

  constructor(owner: ReplyOwner) {
    this.owner = owner;
  }

  /** About as many as it sends. */
  get replyBytes(): number {
    return this.replyForm === ReplyForm.bulk ? this.replyEnd - this.replyStart : this.replyBuffer.length;
  }

  /** The reply is in place. */
  finish(): void {
    this.done = true;
    this.owner.replyReady(this);
  }

  finishWith(bytes: Buffer): void {
    this.replyForm = ReplyForm.bytes;
    this.replyBuffer = bytes;
    this.finish();
  }

  /** Moves what `writer` holds here. */
  finishFrom(writer: ReplyWriter): void {
    writer.takeInto(this);
    this.finish();
  }

  /** Finishes it with what `write` makes of the replies of several parts, which have been executed. */
  finishMerged(writer: ReplyWriter, resp3: boolean, write: () => void): void {
    this.merge(writer, resp3, write);
    this.finish();
  }

  /** The same without finishing it. */
  merge(writer: ReplyWriter, resp3: boolean, write: () => void): void {
    writer.begin(resp3);
    try {
      write();
    } catch (error) {
      if (!(error instanceof ReplyTooLongError)) throw error;
      writer.begin(resp3);
      writer.error(ErrorText.tooLargeToMerge);
    }
    writer.takeInto(this);
  }

  finishInDoubt(): void {
    this.finishError(ErrorText.unknownOutcome);
  }

  finishError(text: string): void {
    this.finishWith(Buffer.from(`-${oneLine(text)}\r\n`, 'latin1'));
  }
}

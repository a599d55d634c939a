/** How the result of one of the door's own steps travels between nodes. One for this node is handed over as it is. */
import type { ReplyWriter } from './reply-writer.ts';

/** The asker may keep a result for long, so that must not share memory with the tablet's state or with a larger text. */
export interface StepForm<Result> {
  write(reply: ReplyWriter, result: Result): void;
  /** Never of an error. */
  read(reply: Buffer): Result;
}

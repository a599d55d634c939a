/**
 * The messages of operations that this node has evaluated, until they are committed. Operations do not complete in the order of their
 * evaluation: answers are paced, reads need no commit, tablets commit independently. Their messages leave in that order all the same,
 * within each tablet and within each lane.
 */

import type { Message } from './kinds.ts';
import { overlap } from './newest-terms.ts';
import type { Sender } from './sender.ts';

/** Where a message was made. */
export interface Stamp {
  /** By its `spanCode`, which relates it to its successors; 0 for a message that goes with no operation. */
  readonly tablet: number;
  readonly term: number;
}

export interface Publication extends Stamp {
  messages: readonly Message[];
  /** Its own outcome, and the publications before it. */
  awaited: number;
  readonly followers: Publication[];
  /** The write may have been committed, or not. */
  isInDoubt: boolean;
  sender: Sender | undefined;
}

export class Publications {
  readonly #last = new Map<number, Publication>();
  readonly #send: (publication: Publication) => void;

  constructor(send: (publication: Publication) => void) {
    this.#send = send;
  }

  get isEmpty(): boolean {
    return this.#last.size === 0;
  }

  /** Of the tablet and those that it comes from: the last publications that have not left, and are of an earlier term. */
  openBefore({ tablet, term }: Stamp): Publication[] {
    return [...this.#last.values()].filter(
      (last) => last.tablet !== 0 && last.term < term && overlap(last.tablet, tablet),
    );
  }

  /** Called during the evaluation; one of `commit`, `cancel` and `doubt` has to follow. It also leaves behind `before`. */
  reserve(messages: readonly Message[], { tablet, term }: Stamp, ...before: (Publication | undefined)[]): Publication {
    const publication = { messages, tablet, term, awaited: 1, followers: [], isInDoubt: false, sender: undefined };
    for (const earlier of [this.#last.get(tablet), ...before]) {
      if (earlier === undefined || earlier.awaited === 0) continue;
      earlier.followers.push(publication);
      publication.awaited += 1;
    }
    this.#last.set(tablet, publication);
    return publication;
  }

  /** `sender` is told when the messages have arrived. */
  commit(publication: Publication, sender?: Sender): void {
    publication.sender = sender;
    const due = [publication];
    for (const each of due) {
      each.awaited -= 1;
      if (each.awaited > 0) continue;
      if (this.#last.get(each.tablet) === each) this.#last.delete(each.tablet);
      for (const follower of each.followers.splice(0)) due.push(follower);
      this.#send(each);
    }
  }

  /** Tells `sender` when all that is reserved now has left. */
  afterAll(sender: Sender): void {
    this.commit(this.reserve([], { tablet: 0, term: 0 }, ...this.#last.values()), sender);
  }

  cancel(publication: Publication): void {
    publication.messages = [];
    this.commit(publication);
  }

  /** Those who would have got its messages may have missed one. */
  doubt(publication: Publication): void {
    publication.isInDoubt = true;
    this.commit(publication);
  }
}

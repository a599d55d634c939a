/** What a port shows to those who have not said who they are, in a form that one search serves for all of them. */

/** What a client says next; it may need to have heard something for that. */
export type Step = Buffer | ((received: Buffer) => Buffer);

export interface Wire {
  readonly received: Buffer;
  readonly destroyed: boolean;
  /** null: the client closes its side. */
  deliver(chunk: Buffer | null): void;
}

export interface Surface {
  readonly name: string;
  /** What clients say before they are let in, in order, as it should be. */
  readonly dialogues: readonly (readonly Step[])[];
  /** Puts on what a message that was changed would be refused for at once (lengths, checksums), so that the rest of it is looked at. */
  seal?(step: Buffer, index: number): Buffer;
  /** Words of answers that must have come to somebody: otherwise the search has gone no further than the door. */
  readonly answers: readonly string[];
  connect(): Wire;
  /** Lets what is under way go on. */
  turn(): Promise<void>;
  /** Why a stranger must not have heard that; '' when nothing is wrong with it. */
  objection(received: Buffer): string;
  stop(): Promise<void>;
}

/** A refusal whose cause the user could not tell from its rules for commands, keys and channels. */
export interface ExplainedDenial {
  readonly reason: 'database' | 'key';
  /** As in Valkey's ACL LOG: the database that an argument names, or else the command. */
  readonly object: string;
  /** The cause and the remedy, to follow the words "no permissions to access". */
  readonly text: string;
}

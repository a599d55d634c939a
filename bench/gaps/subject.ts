/** A cluster of three that the benchmark makes sick. */

export interface Writer {
  /** One attempt; rejects when it was not acknowledged. */
  write(key: string, value: string): Promise<unknown>;
  close(): void;
}

export interface Subject {
  /** Makes a client of the healthy node, by the name of its column. */
  readonly doors: ReadonlyMap<string, () => Writer>;
  /** The node that leads and is made sick. */
  readonly victimHost: string;
  /** Neither the victim nor the clients' node. */
  readonly peerHost: string;
  /** By what the clients' node knows. */
  victimLeads(): Promise<boolean>;
  kill(): Promise<void>;
  pause(): void;
  slowDisk?(delay_ms: number): Promise<void>;
  pausePostgres?(): void;
  close(): Promise<void>;
}

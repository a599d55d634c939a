/** Names that clients give themselves. */
import type { ClientConnection } from '../server/connection-view.ts';

/** Only chars from `!` to `~`, so that a line of CLIENT LIST stays one. */
export function isClientText(text: string): boolean {
  return /^[!-~]*$/.test(text);
}

export function setClientName(connection: ClientConnection, name: string): void {
  connection.name = name;
}

/** The line of redis-cli that does what a dialog does: at the node that serves the page, and as the same user. */
import { shellLine } from '../../../src/base/shell-line.ts';
import type { Cluster } from '../../cluster.ts';
import { RECIPES } from '../../connecting.ts';
import { bytesOf, textOf } from '../../redis-text.ts';

/** `words` are bytes as Latin-1. Empty where the node has no port for that database. */
export function terminalCommand({ live, session }: Cluster, database: string, words: readonly string[]): string {
  const node = live.status.nodes.find(({ id }) => id === live.status.self);
  // The cluster port has database 0 only.
  const port = database === '0' ? node?.ports.redis : node?.ports.redisSingle;
  if (node === undefined || !port) return '';
  const nodes = [{ ...node, ports: { ...node.ports, redis: port } }] as const;
  const client = RECIPES.redis({ nodes, user: session.user, hasTls: live.hasTls })[0]?.[1];
  return `${client} ${shellLine(...(database === '0' ? [] : ['-n', database]), ...argumentsOf(words))}`;
}

/** A shell would pass the `\xff` that stands for a byte as four characters, and so name another key. */
export function argumentsOf(words: readonly string[]): string[] {
  if (words.every((word) => bytesOf(textOf(word)) === word)) return words.map(textOf);
  const escaped = (byte: string): string => `\\x${byte.charCodeAt(0).toString(16).padStart(2, '0')}`;
  return ['--quoted-input', ...words.map((word) => `"${word.replace(/[^ -~]|["\\]/g, escaped)}"`)];
}

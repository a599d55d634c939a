import { createInterface } from 'node:readline';
import { printable } from '../base/printable.ts';

/** For what cannot be undone, so only the whole word counts. It can be asked once in a process. */
export async function isConfirmed(question: string): Promise<boolean> {
  process.stderr.write(`${printable(question)} Type "yes": `);
  for await (const line of createInterface({ input: process.stdin })) {
    process.stdin.destroy();
    return line.trim() === 'yes';
  }
  process.stderr.write('\n');
  return false;
}

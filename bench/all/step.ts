/** Runs one program of a benchmark in a process of its own, and collects the figures that it records. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { NEEDS, type Need } from './needs.ts';
import type { Step } from './plan.ts';
import { FIGURES_VARIABLE, SMOKE_VARIABLE } from './record.ts';
import type { Figure } from './result.ts';

const MAIN = fileURLToPath(new URL('../main.js', import.meta.url));

export function commandOf({ command, smoke }: Step, isSmoke: boolean): string {
  return isSmoke ? `${command} ${smoke}` : command;
}

/** After `interruption` it still waits for the program, which has servers to end and namespaces to remove. */
export async function runStep(step: Step, isSmoke: boolean, interruption: AbortSignal): Promise<Figure[]> {
  interruption.throwIfAborted();
  const scratch = mkdtempSync(join(tmpdir(), 'folkmoot-figures-'));
  const file = join(scratch, 'figures.jsonl');
  writeFileSync(file, '');
  const needs = step.needs.map((name): Need => NEEDS[name]);
  const words = [...commandOf(step, isSmoke).split(' '), ...needs.flatMap(({ flags = [] }) => flags)];
  const env = Object.assign({}, process.env, ...needs.map((need) => need.env), {
    [FIGURES_VARIABLE]: file,
    [SMOKE_VARIABLE]: String(isSmoke),
  });
  const child = spawn(process.execPath, [MAIN, ...words], { env, stdio: ['ignore', 'inherit', 'inherit'] });
  const end = (): void => void child.kill('SIGTERM');
  interruption.addEventListener('abort', end);
  try {
    const [code, signal] = await once(child, 'exit');
    if (code !== 0) throw new Error(`${words[0]} ended with ${signal ?? `code ${code}`}`);
    const lines = readFileSync(file, 'utf8').split('\n').filter(Boolean);
    return lines.map((line) => JSON.parse(line) as Figure);
  } finally {
    interruption.removeEventListener('abort', end);
    rmSync(scratch, { recursive: true, force: true });
  }
}

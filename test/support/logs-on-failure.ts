/** A test that fails prints the end of what the nodes of its file have logged, however they were started. */
import type { ChildProcess } from 'node:child_process';
import { subscribe } from 'node:diagnostics_channel';
import { beforeEach } from 'vitest';

const CHARACTERS_KEPT = 4_000;
const PROCESSES_SHOWN = 10;
const logs: { title: string; tail: string }[] = [];

subscribe('child_process', (message) => {
  const child = (message as { process: ChildProcess }).process;
  child.once('spawn', () => {
    const words = child.spawnargs;
    if (!words.some((word, at) => word.endsWith('folkmoot.js') && /^(start|up)$/.test(words[at + 1] ?? ''))) return;
    const log = {
      title: `process ${child.pid} ${words.filter((word) => /^--(name|listen)=/.test(word)).join(' ')}`,
      tail: '',
    };
    logs.push(log);
    child.stderr?.on('data', (chunk) => {
      log.tail = (log.tail + String(chunk)).slice(-CHARACTERS_KEPT);
    });
  });
});

beforeEach(({ onTestFailed, task }) => {
  onTestFailed(() => {
    for (const { title, tail } of logs.slice(-PROCESSES_SHOWN))
      process.stderr.write(`--- ${task.name}: log of ${title}\n${tail}\n`);
  });
});

/**
 * `start --backup-to`: the node that leads the metadata group runs `folkmoot backup --follow`, in a process of its own so that
 * compressing and encrypting never hold up a request. While two nodes think that they lead, the target's lease keeps one out.
 */
import { type ChildProcess, fork } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { parseRetention } from '../../backup/repository/retention.ts';
import { ScheduleNotes } from '../../backup/schedule-notes.ts';
import { describeError } from '../../base/errors.ts';
import type { Logger } from '../../base/log.ts';
import { formatAddress } from '../../base/network.ts';
import { environmentName, type OptionValues, optionsOf } from '../../base/options.ts';
import { COMMAND } from '../../base/package.ts';
import type { CommandRequest } from '../../cluster/backup/backup-service.ts';
import { type Asker, type AskOptions, decodeMessage, encodeMessage } from '../../cluster/backup/messages.ts';
import type { Failure, Schedule } from '../../cluster/backup/schedules.ts';
import type { ChildMessage } from './child-messages.ts';
import { repositoryOptionsOf, scheduleOf } from './target.ts';
import { refuseMistypedBucket } from './target-slips.ts';

const LOOK_MS = 1_000;
const LOOKS_PER_OFFER = 10;
const RESTART_MS = 10_000;
/** Then it is killed; the next one resumes. */
const STOP_MS = 5_000;
/** In place of those that name options which only the command has. */
const OWN_CURES: Readonly<Record<string, string>> = {
  UNAUTHORIZED:
    'The backup logs in with the file admin-token in the data folder. Restart that node, which writes it anew.',
  NODE_UNREACHABLE: 'Let that node reach its own admin port, by a name that its certificate has.',
};

export interface BackedUpNode {
  readonly leadsMetadata: boolean;
  readonly adminPort: number;
  status(): { readonly clusterId: string };
  backupRequest(name: string, message: Buffer): Promise<Buffer>;
}

export class ScheduledBackup {
  readonly #schedule: Schedule;
  readonly #options: OptionValues;
  readonly #log: Logger;
  #node: BackedUpNode | undefined;
  #timer: NodeJS.Timeout | undefined;
  #child: ChildProcess | null = null;
  /** The child holds the target's lease. */
  #isWriter = false;
  #notBefore_ms = 0;

  /** Rejects with OPTION_INVALID for what no backup could work with. The target itself is not asked: it may be down. */
  static async check(target: string, options: OptionValues, logger: Logger): Promise<ScheduledBackup> {
    refuseMistypedBucket(target);
    if (options.keep !== undefined) parseRetention(options.keep);
    const schedule = await scheduleOf(await repositoryOptionsOf(target, options), options, 'nodes');
    return new ScheduledBackup(schedule, options, logger);
  }

  private constructor(schedule: Schedule, options: OptionValues, logger: Logger) {
    this.#schedule = schedule;
    this.#options = options;
    this.#log = logger;
  }

  start(node: BackedUpNode): void {
    this.#node = node;
    const notes = new ScheduleNotes(askerOf(node), this.#schedule);
    let looks = 0;
    this.#timer = setInterval(() => {
      // From every node, so that the cluster expects the backup even if the leader lacks the option.
      if (looks++ % LOOKS_PER_OFFER === 0) void notes.note('offered');
      if (!node.leadsMetadata) void this.#endChild();
      else if (this.#child === null && performance.now() >= this.#notBefore_ms) this.#run(node, notes);
    }, LOOK_MS).unref();
  }

  /** False where another node or command runs the backup. */
  takeFull(): boolean {
    // The next look would end the child, and the request with it.
    if (this.#node?.leadsMetadata !== true) return false;
    if (!this.#isWriter || this.#child?.connected !== true || this.#child.killed) return false;
    this.#child.send('full');
    return true;
  }

  async stop(): Promise<void> {
    clearInterval(this.#timer);
    await this.#endChild();
  }

  #run(node: BackedUpNode, notes: ScheduleNotes): void {
    this.#log.info({ target: this.#schedule.target }, 'this node runs the backup');
    const failed = (failure: Failure): void => {
      this.#notBefore_ms = performance.now() + RESTART_MS;
      this.#log.error({ problem: failure.text, cure: failure.cure }, 'the backup has failed, and is started again');
      void notes.note('failed', failure);
    };
    try {
      const child = fork(COMMAND, ['backup', this.#schedule.target, '--follow', '--supervised'], {
        env: this.#environment(node),
        execArgv: [],
        stdio: ['ignore', 'ignore', 'pipe', 'ipc'],
      });
      this.#watch(child, failed);
    } catch (error) {
      failed(processFailure(`cannot be started: ${describeError(error).text}`));
    }
  }

  #watch(child: ChildProcess, failed: (failure: Failure) => void): void {
    this.#child = child;
    this.#isWriter = false;
    let failure: Failure | undefined;
    let lastWords = '';
    child.on('message', (message: ChildMessage) => {
      if (message.type === 'writer') this.#isWriter = message.isWriter;
      else if (message.type === 'log') this.#log[message.level]({}, `backup: ${message.line}`);
      else failure = { ...message.failure, cure: OWN_CURES[message.failure.code] ?? message.failure.cure };
    });
    child.stderr?.on('data', (text) => {
      lastWords = `${lastWords}${text}`.slice(-500);
    });
    child.on('error', (error) => {
      failure ??= processFailure(`cannot be started: ${error.message}`);
    });
    child.on('close', (code, signal) => {
      this.#child = null;
      if (child.killed || code === 0) return;
      const words = lastWords.trim().replace(/\n\s*/g, '; ');
      failed(failure ?? processFailure(`has ended with ${signal ?? `code ${code}`}${words && `: ${words}`}`));
    });
  }

  async #endChild(): Promise<void> {
    const child = this.#child;
    if (child === null || child.killed) return;
    child.kill('SIGTERM');
    const timeout = setTimeout(() => child.kill('SIGKILL'), STOP_MS);
    await once(child, 'close').catch(() => undefined);
    clearTimeout(timeout);
  }

  /** Not flags, which other users can read. It logs in by the token of this node's admin port. */
  #environment({ adminPort }: BackedUpNode): NodeJS.ProcessEnv {
    const { listen, announce, 'tls-dir': certificates } = this.#options;
    const isEverywhere = listen === '0.0.0.0' || listen === '::';
    // A certificate is for the announced name.
    const host = isEverywhere ? ((certificates && announce) ?? '127.0.0.1') : listen;
    const values = {
      ...this.#options,
      host: formatAddress(host, adminPort),
      ca: certificates && join(certificates, 'ca.crt'),
    };
    const environment = Object.fromEntries(
      Object.entries(process.env).filter(([name]) => !name.startsWith('FOLKMOOT_')),
    );
    for (const [name] of optionsOf('backup')) {
      if (values[name] !== undefined && name !== 'supervised')
        environment[environmentName(name)] = String(values[name]);
    }
    return environment;
  }
}

function processFailure(what: string): Failure {
  const cure = "Check the memory, the limit of processes and the installation on that node's machine.";
  return { code: 'UNAVAILABLE', text: `the process of the backup ${what}`, cure, isLasting: false };
}

/** The node's own way to its cluster, which needs no log-in. */
function askerOf(node: BackedUpNode): Asker {
  let clusterId = '';
  return {
    async ask<Result>(name: string, args: unknown, { leaderOf }: AskOptions = {}) {
      clusterId ||= node.status().clusterId;
      const reply = await node.backupRequest(
        name,
        encodeMessage({ leaderOf, args, clusterId } satisfies CommandRequest),
      );
      const { head, data } = decodeMessage<{ result: Result }>(reply);
      return { result: head.result, data };
    },
  };
}

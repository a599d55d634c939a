/** A real HAProxy that runs what `folkmoot haproxy` has printed. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import type { NodeAddress } from '../../src/node/launch/addresses.ts';
import { haproxy } from './probes.ts';
import { type Ended, needs, Program } from './programs.ts';

const HAPROXY = haproxy();
export const hasHaproxy = HAPROXY !== undefined;
export const needsHaproxy = needs(hasHaproxy, 'HAProxy');

/** The flags that let it listen at a free address. */
export function bindFlags({ host, ports }: NodeAddress): string[] {
  return [
    `--bind=${host}`,
    `--bind-redis-single-port=${ports.redisSingle}`,
    `--bind-postgres-port=${ports.postgres}`,
    `--bind-postgres-read-port=${ports.postgresRead}`,
  ];
}

export class Haproxy {
  readonly #folder = mkdtempSync(join(tmpdir(), 'folkmoot-haproxy-'));
  readonly #socket = join(this.#folder, 'stats');
  readonly #program: Program;

  /** As under a distribution's service, the configuration follows a file with the settings of the process. */
  constructor(configuration: string, mode: '-db' | '-c' = '-db') {
    const [own, printed] = [join(this.#folder, 'haproxy.cfg'), join(this.#folder, 'folkmoot.cfg')];
    writeFileSync(own, `global\n  maxconn 200\n  stats socket ${this.#socket}\n`);
    writeFileSync(printed, configuration);
    // With -dW, a warning is an error.
    this.#program = new Program(HAPROXY ?? '', [mode, '-dW', '-f', own, '-f', printed]);
  }

  get ended(): Promise<Ended> {
    return this.#program.ended;
  }

  /** One column of HAProxy's statistics, for each server of a section. */
  async column(section: string, name: 'status' | 'check_status' | 'scur'): Promise<string[]> {
    if (this.#program.process.exitCode !== null) throw new Error(`HAProxy has ended: ${this.#program.stderr}`);
    const socket = connect(this.#socket);
    socket.write('show stat\n');
    const [head = [], ...rows] = (await text(socket)).split('\n').map((line) => line.split(','));
    const servers = rows.filter(([proxy, server]) => proxy === section && /^\d/.test(server ?? ''));
    return servers.map((row) => row[head.indexOf(name)]?.replace('* ', '') ?? '');
  }

  async close(): Promise<void> {
    this.#program.process.kill();
    await this.#program.ended;
    rmSync(this.#folder, { recursive: true, force: true });
  }
}

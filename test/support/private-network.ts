/** Machines that are network namespaces on one bridge, with a hosts file of their own. None has a way out. Needs root on Linux. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect } from 'vitest';
import { works } from './probes.ts';
import { type Ended, needs, Program, run } from './programs.ts';

export const hasNamespaces = works('unshare', '-mn', 'ip', 'link', 'add', 'name', 'near', 'type', 'veth');
export const needsNamespaces = needs(hasNamespaces, 'root and iproute2');

export class Machine {
  readonly #holder: Program;

  /** The namespaces last while the holder's input is open, so not beyond this process. */
  static async start(setUp: string): Promise<Machine> {
    const holder = new Program('unshare', ['-mn', 'sh', '-c', `ip link set lo up && ${setUp} && echo up && exec cat`]);
    await holder.printed(/^up$/m);
    return new Machine(holder);
  }

  private constructor(holder: Program) {
    this.#holder = holder;
  }

  get pid(): number {
    return this.#holder.process.pid ?? 0;
  }

  /** What goes before a command that is to run on it. */
  get enter(): [string, ...string[]] {
    return ['nsenter', `--target=${this.pid}`, '--mount', '--net'];
  }

  spawn(...command: string[]): Program {
    return new Program('nsenter', [...this.enter.slice(1), ...command]);
  }

  run(...command: string[]): Promise<Ended> {
    return run('nsenter', [...this.enter.slice(1), ...command]);
  }

  /** It has to succeed. */
  async shell(script: string): Promise<string> {
    const { code, stdout, stderr } = await this.run('sh', '-ec', script);
    expect(code, `${script}\n${stdout}\n${stderr}`).toBe(0);
    return stdout;
  }

  async close(): Promise<void> {
    this.#holder.process.stdin?.end();
    await this.#holder.ended;
  }
}

export class PrivateNetwork {
  /** Others may enter it, as PostgreSQL's user has to. */
  readonly folder: string;
  /** It has the bridge, with the addresses fd00::ffff and 10.0.0.254. */
  readonly hub: Machine;
  readonly #machines: Machine[] = [];

  static async start(): Promise<PrivateNetwork> {
    const folder = mkdtempSync(join(tmpdir(), 'folkmoot-net-'));
    writeFileSync(`${folder}/hosts`, hostsText({}));
    const bridge = 'ip link add name hub address 02:00:00:00:00:01 type bridge mcast_snooping 0 && ip link set hub up';
    const addresses = addAddresses('hub', ['fd00::ffff', '10.0.0.254']);
    const setUp = `chmod 755 ${folder} && mount --bind ${folder}/hosts /etc/hosts && ${bridge} && ${addresses}`;
    return new PrivateNetwork(folder, await Machine.start(setUp));
  }

  private constructor(folder: string, hub: Machine) {
    this.folder = folder;
    this.hub = hub;
  }

  /** Addresses are of fd00::/64 and 10.0.0.0/24. */
  async add(...addresses: string[]): Promise<Machine> {
    const machine = await Machine.start(`mount --bind ${this.folder}/hosts /etc/hosts`);
    const link = `link${this.#machines.push(machine)}`;
    await this.hub.shell(`ip link add name ${link} master hub up type veth peer name eth0 netns ${machine.pid}`);
    await machine.shell(`ip link set eth0 up && ${addAddresses('eth0', addresses)}`);
    return machine;
  }

  /** Replaces all names. */
  name(names: Readonly<Record<string, readonly string[]>>): void {
    // In place and never shorter, so that no lookup finds the file empty.
    writeFileSync(`${this.folder}/hosts`, hostsText(names), { flag: 'r+' });
  }

  async close(): Promise<void> {
    await Promise.all([this.hub, ...this.#machines].map((machine) => machine.close()));
    rmSync(this.folder, { recursive: true, force: true, maxRetries: 5 });
  }
}

function hostsText(names: Readonly<Record<string, readonly string[]>>): string {
  const lines = Object.entries(names).flatMap(([name, addresses]) => addresses.map((each) => `${each} ${name}`));
  return ['127.0.0.1 localhost', ...lines].join('\n').padEnd(4_000, '\n');
}

function addAddresses(device: string, addresses: readonly string[]): string {
  const add = (address: string): string =>
    `ip addr add dev ${device} ${address}/${address.includes(':') ? '64 nodad' : '24'}`;
  return addresses.map(add).join(' && ');
}

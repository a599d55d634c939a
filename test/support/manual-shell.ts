/** Runs the shell listings of the manual as they are written, on loopback addresses and in a temporary folder. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { type NodePorts, portList } from '../../src/base/ports.ts';
import { RunningCommand } from './command.ts';
import { CQLSH, GATEWAY_POSTGRES_BIN } from './probes.ts';

const ROOT = fileURLToPath(new URL('../..', import.meta.url));
export const ADMIN_PASSWORD = 'of-the-admin';

interface Listing {
  readonly heading: string;
  readonly language: string;
  readonly text: string;
}

/** The listings of a page, which can each be taken once, and in their order only. */
export class Page {
  readonly #all: Listing[] = [];
  readonly #listings: Listing[];

  constructor(path: string) {
    let heading = '';
    const text = readFileSync(join(ROOT, path), 'utf8');
    for (const [, title, language = '', body = ''] of text.matchAll(/^#+ ([^\n]*)|^ *```(\w+)\n(.*?)^ *```/gms)) {
      if (title === undefined) this.#all.push({ heading, language, text: body });
      else heading = title;
    }
    this.#listings = [...this.#all];
  }

  next(heading: string): string {
    const listing = this.#listings.shift();
    if (listing?.heading !== heading) throw new Error(`the next listing is in "${listing?.heading}", not "${heading}"`);
    return listing.text;
  }

  /** The listings of a section, whether or not they were taken. */
  under(heading: string): string[] {
    const texts = this.#all.filter((listing) => listing.heading === heading).map(({ text }) => text);
    if (texts.length === 0) throw new Error(`there is no listing in "${heading}"`);
    return texts;
  }

  /** Shell listings that were not taken. */
  get rest(): string[] {
    return this.#listings.filter(({ language }) => language === 'sh').map(({ text }) => text);
  }
}

export interface Terminal {
  /** The number of the machine; the first when left out. */
  readonly machine?: number;
  /** What the operator types when `folkmoot` asks. */
  readonly typed?: string;
}

export class ManualShell {
  /** The `folkmoot` that is installed. */
  script = `${ROOT}/bin/folkmoot.js`;
  /** What runs a command on a machine, where those have networks of their own. */
  on = (_machine: number): string[] => [];
  readonly #folder: string;
  readonly #network: string;
  readonly #ports: NodePorts;
  /** The `export` lines so far. */
  #exports = '';

  /** `network`, such as `127.1.2.`, stands for the manual's `10.0.0.`. */
  constructor(folder: string, network: string, ports: NodePorts) {
    this.#folder = folder;
    this.#network = network;
    this.#ports = ports;
  }

  /** With this test's addresses, paths and time in the place of the manual's. */
  localized(text: string, machine = 1): string {
    return text
      .replaceAll('10.0.0.', this.#network)
      .replaceAll(':7070', `:${this.#ports.admin}`)
      .replaceAll('/etc/folkmoot', join(this.#folder, `etc-${machine}`))
      .replaceAll('/var/lib/folkmoot', join(this.#folder, `data-${machine}`))
      .replaceAll('/var/log/folkmoot', join(this.#folder, `etc-${machine}`))
      .replaceAll('/mnt/shared', join(this.#folder, 'shared'))
      .replaceAll('/mnt/backups', join(this.#folder, 'backups'))
      .replace(/\d{4}-\d\d-\d\dT[\d:]+Z/, new Date().toISOString());
  }

  /** Ends at the first command that fails. */
  start(listing: string, { machine = 1, typed = '' }: Terminal = {}): RunningCommand {
    const text = this.localized(listing, machine);
    // Each function adds only a port, or what the operator would type.
    const script = `set -e; cd '${this.#folder}'
      folkmoot() { '${process.execPath}' '${this.script}' "$@" <<< '${typed}'; }
      redis-cli() { command redis-cli -e -p ${this.#ports.redisSingle} "$@" <<< '${ADMIN_PASSWORD}'; }
      cqlsh() { PYTHONPATH='${CQLSH}' '${CQLSH}/bin/cqlsh' --request-timeout=120 --connect-timeout=120 -p '${ADMIN_PASSWORD}' "$@"; }
      psql() { '${GATEWAY_POSTGRES_BIN}/psql' -X -v ON_ERROR_STOP=1 "$@"; }
      curl() { command curl --fail --silent --show-error --noproxy '*' "$@"; }
      sudo() { shift 2; "$@"; }
      ${this.#exports}${text}`;
    this.#exports += (text.match(/^export .*\n/gm) ?? []).join('');
    const passwords = ['FOLKMOOT_PASSWORD', 'FOLKMOOT_SUPERUSER_PASSWORD', 'PGPASSWORD'];
    const environment = {
      ...this.portVariables(),
      ...Object.fromEntries(passwords.map((name) => [name, ADMIN_PASSWORD])),
      FOLKMOOT_TIMEOUT_MS: '120000',
      CQLSH_PORT: String(this.#ports.cql),
      PGPORT: String(this.#ports.postgres),
      HOME: this.#folder,
    };
    return new RunningCommand([], environment, ['env', ...this.on(machine), 'bash', '-c'], script);
  }

  /** Resolves with what it has printed. */
  async run(listing: string, terminal?: Terminal): Promise<string> {
    const { code, stdout, stderr } = await this.start(listing, terminal).ended;
    if (code !== 0) throw new Error(`${listing}\nended with ${code}:\n${stdout}${stderr}`);
    return stdout;
  }

  portVariables(): Record<string, string> {
    const nameOf = (option: string): string => `FOLKMOOT_${option.toUpperCase().replaceAll('-', '_')}`;
    return Object.fromEntries(portList.map(([name, { option }]) => [nameOf(option), String(this.#ports[name])]));
  }
}

/** The files of a repository: their names, and their contents in and out of the envelope. */
import { randomBytes } from 'node:crypto';
import { checksumOf, damaged, type Envelope } from './envelope.ts';
import { inOrder } from './order.ts';
import type { Target } from './target.ts';
import type { ObjectRef, SealRef } from './types.ts';

export const DESCRIPTION = 'folkmoot-backup.json';
const SEAL_NAME = /^seals\/([\w-]+)\/(\d+)-(\d+)-[0-9a-f]+$/;

export class Files {
  readonly target: Target;
  readonly #envelope: Envelope;

  constructor(target: Target, envelope: Envelope) {
    this.target = target;
    this.#envelope = envelope;
  }

  async put(name: string, content: Uint8Array, format?: number): Promise<ObjectRef> {
    const file = await this.#envelope.wrap(name, content, format);
    await this.target.write(name, file);
    return { name, bytes: content.length, storedBytes: file.length, sha256: checksumOf(file) };
  }

  async get({ name, sha256 }: ObjectRef): Promise<Buffer> {
    const file = await this.target.read(name);
    if (file === null) throw damaged(name, 'is missing');
    if (checksumOf(file) !== sha256) throw damaged(name, 'is damaged: it is not what its restore point lists');
    return this.#envelope.unwrap(name, file);
  }

  async checkPresent(chain: string, objects: readonly ObjectRef[]): Promise<void> {
    const sizes = await this.target.list(`data/${chain}`);
    for (const { name, storedBytes } of objects) {
      const size = sizes.get(name);
      if (size === undefined) throw damaged(name, 'is missing');
      if (size !== storedBytes) throw damaged(name, `is damaged: it has ${size} bytes instead of ${storedBytes}`);
    }
  }

  async putJson(name: string, value: unknown, format?: number): Promise<void> {
    await this.put(name, Buffer.from(JSON.stringify(value)), format);
  }

  async getJson<Value>(name: string): Promise<Value | null> {
    const file = await this.target.read(name);
    return file === null ? null : (JSON.parse(String(await this.#envelope.unwrap(name, file))) as Value);
  }

  /** All of one chain, oldest first. */
  async seals(chain: string): Promise<SealRef[]> {
    const names = await this.target.names(`seals/${chain}`, '', Number.POSITIVE_INFINITY);
    return sealsAmong(names.map((name) => `seals/${chain}/${name}`));
  }

  /** In the order of their names. A folder may have one without a seal. */
  async chains(folder: 'seals' | 'data' = 'seals'): Promise<string[]> {
    return (await this.target.names(folder, '', Number.POSITIVE_INFINITY)).filter((name) => /^[\w-]+$/.test(name));
  }

  /** The first seals of a chain that have at least this number, oldest first. */
  async page(chain: string, number: number, count_max: number): Promise<{ seals: SealRef[]; isLast: boolean }> {
    const names = await this.target.names(`seals/${chain}`, digitsOf(number), count_max);
    return { seals: sealsAmong(names.map((name) => `seals/${chain}/${name}`)), isLast: names.length < count_max };
  }
}

export function sealsAmong(names: readonly string[]): SealRef[] {
  return inOrder(
    names.flatMap((name) => {
      const [, chain, number, time] = SEAL_NAME.exec(name) ?? [];
      return chain === undefined ? [] : [{ name, chain, number: Number(number), time_ms: Number(time) }];
    }),
  );
}

export function sealRefOf(name: string): SealRef {
  const [seal] = sealsAmong([name]);
  if (seal === undefined) throw damaged(name, 'is not a restore point');
  return seal;
}

function digitsOf(number: number): string {
  return String(number).padStart(8, '0');
}

export function chainName(time_ms: number): string {
  return unique(new Date(time_ms).toISOString().replace(/[-:.]/g, ''), 2);
}

export function objectName(chain: string, label: string): string {
  return unique(`data/${chain}/${label}`, 8);
}

/** To releases before 0.5 the place is a part of the random digits. */
export function sealName({ chain, number, time_ms, place }: Omit<SealRef, 'name'>): string {
  return `seals/${chain}/${digitsOf(number)}-${time_ms}-${place}${randomBytes(4).toString('hex')}`;
}

function unique(name: string, bytes: number): string {
  return `${name}-${randomBytes(bytes).toString('hex')}`;
}

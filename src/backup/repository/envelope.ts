/**
 * The form of every file of a repository but its description.
 *
 *   "FMBK" | version u8 | cipher u8 | body | SHA-256 of the file's name and all that comes before
 *
 *   cipher 0: the body is a Brotli stream
 *   cipher 1: salt (16) | nonce (12) | that stream in AES-256-GCM, with the name as associated data | tag (16)
 *
 * Each file has the salt of its key, so the passphrase is all that it takes to read it.
 *
 * Version log: 1, the first. 2, for seals of cluster version 3, and 3 for those of version 4: the form is the same, but an
 * earlier release would misread the data. 4, with cluster version 6: content that is compressed already stands in place of the Brotli stream.
 */
import { createCipheriv, createDecipheriv, createHash, randomBytes, scryptSync } from 'node:crypto';
import { promisify } from 'node:util';
import { brotliCompress, brotliDecompress, constants } from 'node:zlib';
import { FolkmootError } from '../../base/errors.ts';

/** A file has the lowest format that can hold it, so that earlier releases read what they can. */
export const FIRST_FORMAT = 1;
export const PLAIN_FORMAT = 4;
const BACKUP_FORMAT = PLAIN_FORMAT;

const MAGIC = Buffer.from('FMBK');
const VERSION_AT = 4;
const CIPHER_AT = 5;
const BODY_AT = 6;
const SALT_BYTES = 16;
const NONCE_BYTES = 12;
const TAG_BYTES = 16;
const SUM_BYTES = 32;
const SCRYPT = { N: 2 ** 16, r: 8, p: 1, maxmem: 2 ** 27 };
const CHUNK_BYTES = { min: 16 * 1024, max: 1024 * 1024 };
/** Higher qualities cost several times the processor, which the command may share with a node. */
const COMPRESSION = { params: { [constants.BROTLI_PARAM_QUALITY]: 1 } };

export class Envelope {
  readonly #passphrase: string | undefined;
  readonly #keys = new Map<string, Buffer>();
  /** That of the first file that was read or written: a key takes a good part of a second. */
  #salt: Buffer | null = null;

  constructor(passphrase: string | undefined) {
    this.#passphrase = passphrase?.normalize('NFC');
  }

  get isEncrypted(): boolean {
    return this.#passphrase !== undefined;
  }

  async wrap(name: string, content: Uint8Array, format = FIRST_FORMAT): Promise<Buffer> {
    const compressed =
      format === PLAIN_FORMAT
        ? content
        : await promisify(brotliCompress)(content, { ...COMPRESSION, ...chunksFor(content) });
    const body = this.isEncrypted ? this.#encrypt(name, compressed) : [compressed];
    const file = Buffer.concat([MAGIC, Buffer.of(format, Number(this.isEncrypted)), ...body, Buffer.alloc(SUM_BYTES)]);
    file.write(computeChecksum(name, file), file.length - SUM_BYTES, 'hex');
    return file;
  }

  async unwrap(name: string, file: Buffer): Promise<Buffer> {
    if (computeChecksum(name, file) !== checksumOf(file)) throw damaged(name, 'is damaged: its checksum is wrong');
    checkFormat(file.readUInt8(VERSION_AT), name);
    // Anybody who can write to the target can make a file without encryption.
    if (file[CIPHER_AT] !== Number(this.isEncrypted)) throw damaged(name, 'is not encrypted like the others');
    const body = file.subarray(BODY_AT, -SUM_BYTES);
    const plain = this.isEncrypted ? this.#decrypt(name, body) : body;
    return file[VERSION_AT] === PLAIN_FORMAT ? plain : promisify(brotliDecompress)(plain, chunksFor(body));
  }

  #encrypt(name: string, plain: Uint8Array): Buffer[] {
    const salt = this.#salt ?? randomBytes(SALT_BYTES);
    const nonce = randomBytes(NONCE_BYTES);
    const cipher = createCipheriv('aes-256-gcm', this.#key(salt), nonce).setAAD(Buffer.from(name));
    return [salt, nonce, cipher.update(plain), cipher.final(), cipher.getAuthTag()];
  }

  #decrypt(name: string, body: Buffer): Buffer {
    const key = this.#key(body.subarray(0, SALT_BYTES));
    try {
      const cipher = createDecipheriv('aes-256-gcm', key, body.subarray(SALT_BYTES, SALT_BYTES + NONCE_BYTES));
      cipher.setAAD(Buffer.from(name)).setAuthTag(body.subarray(-TAG_BYTES));
      const plain = cipher.update(body.subarray(SALT_BYTES + NONCE_BYTES, -TAG_BYTES));
      cipher.final();
      return plain;
    } catch (cause) {
      const text = `the passphrase does not open the backup (${name})`;
      throw new FolkmootError('BACKUP_WRONG_KEY', text, 'Give the one that it was made with.', { cause });
    }
  }

  #key(salt: Buffer): Buffer {
    this.#salt ??= Buffer.from(salt);
    const key = this.#keys.get(salt.toString('hex')) ?? scryptSync(this.#passphrase ?? '', salt, 32, SCRYPT);
    this.#keys.set(salt.toString('hex'), key);
    return key;
  }
}

/** Each chunk is a trip to another thread, and each call allocates one. Most files are seals of a few kilobytes. */
function chunksFor({ length }: Uint8Array): { chunkSize: number } {
  return { chunkSize: Math.min(Math.max(8 * length, CHUNK_BYTES.min), CHUNK_BYTES.max) };
}

/** The checksum that a file claims. */
export function checksumOf(file: Buffer): string {
  return file.subarray(-SUM_BYTES).toString('hex');
}

function computeChecksum(name: string, file: Buffer): string {
  return createHash('sha256').update(name).update(file.subarray(0, -SUM_BYTES)).digest('hex');
}

const LAST_SEAL_FORMAT = 3;

/** Backups began at cluster version 2, and versions 3 and 4 have formats of their own. From then on a restore reads the version. */
export function sealFormat(clusterVersion: number): number {
  return Math.max(FIRST_FORMAT, Math.min(clusterVersion - 1, LAST_SEAL_FORMAT));
}

export function checkFormat(format: number, what: string): void {
  if (format <= BACKUP_FORMAT) return;
  throw new FolkmootError(
    'BACKUP_TOO_NEW',
    `${what} was written by a newer version of Folkmoot: it has format ${format}, and this one reads up to ${BACKUP_FORMAT}`,
    'Use the version that made the backup, or a later one.',
  );
}

export function damaged(name: string, problem: string): FolkmootError {
  return new FolkmootError(
    'BACKUP_DAMAGED',
    `the backup's file ${name} ${problem}`,
    'Put back a copy of the file, or run folkmoot backup verify to see which moments can still be restored.',
  );
}

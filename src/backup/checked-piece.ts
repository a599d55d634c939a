/** Reads a piece of the stream as a restore and `verify` both judge it. */
import { recordsOf } from '../cluster/backup/stream.ts';
import { DamagedError } from '../storage/errors.ts';
import { checkedBody } from '../storage/lsm/block.ts';
import { decodeSlice, notASlice } from '../storage/slices/slice.ts';
import { damaged } from './repository/envelope.ts';
import type { ObjectRef, Repository } from './repository/types.ts';

/** The checksum of an object covers its time in the target, and those of the blocks their way there. Rejects with BACKUP_DAMAGED. */
export async function checkedPiece(repository: Pick<Repository, 'get'>, object: ObjectRef): Promise<Buffer> {
  const piece = await repository.get(object);
  try {
    for (const record of recordsOf(piece)) if ('storedSlice' in record) checkSlice(record.storedSlice);
  } catch (error) {
    throw error instanceof DamagedError ? damaged(object.name, `is damaged: ${error.message}`) : error;
  }
  return piece;
}

function checkSlice(slice: Buffer): void {
  for (const { salt, blocks, stored } of decodeSlice(slice).layers.flat()) {
    let at = 0;
    for (const { position, bytes } of blocks) {
      if (checkedBody(stored.subarray(at, at + bytes), salt, position) === null)
        throw notASlice('a block has a wrong checksum');
      at += bytes;
    }
  }
}

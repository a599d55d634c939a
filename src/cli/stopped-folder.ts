/** For commands that work on the data folder of a node that does not run. */
import { access } from 'node:fs/promises';
import { FolkmootError, folderError } from '../base/errors.ts';
import { lockFolder } from '../node/folder-lock.ts';

/** Rejects while a process uses the folder, and keeps any from starting on it meanwhile. */
export async function withStoppedFolder<T>(data: string | undefined, work: (folder: string) => Promise<T>): Promise<T> {
  if (data === undefined) {
    throw new FolkmootError('OPTION_INVALID', '--data is missing', 'Name the data folder: --data=DIR.');
  }
  try {
    await access(data);
    const lock = await lockFolder(data);
    return await work(data).finally(() => lock.release());
  } catch (error) {
    throw folderError(error, data);
  }
}

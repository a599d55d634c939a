/** What the LMDB store has in its folder. Whoever looks for it imports this alone, and so does not load LMDB. */
export const FILE_NAME = 'data.mdb';
export const LOCK_NAME = 'lock.mdb';
export const COPY_NAME = 'copy';
export const STARTS_NAME = 'unchecked-starts';

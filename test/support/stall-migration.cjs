// Preloaded into a node. STALL_MIGRATION=start: its migration finds no room to begin. `middle`: its second sorted file is never written.
const { promises } = require('node:fs');

const { open } = promises;
const where = process.env.STALL_MIGRATION;
let files = 0;
promises.open = (path, ...rest) => {
  if (where === 'start' && /store\/manifest/.test(path))
    return Promise.reject(Object.assign(new Error('ENOSPC'), { code: 'ENOSPC' }));
  if (where === 'middle' && /\.run$/.test(path) && ++files === 2) return new Promise(() => undefined);
  return open(path, ...rest);
};

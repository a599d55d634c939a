// Preloaded into a node. STALL_MIGRATION=start: its migration finds no room to begin. `middle`: its second sorted file is never written.
const fs = require('node:fs');

const { open } = fs;
const where = process.env.STALL_MIGRATION;
let files = 0;
fs.open = (path, ...rest) => {
  if (where === 'start' && /store\/manifest/.test(path))
    return process.nextTick(rest.at(-1), Object.assign(new Error('ENOSPC'), { code: 'ENOSPC' }));
  if (where === 'middle' && /\.run$/.test(path) && ++files === 2) return undefined;
  return open(path, ...rest);
};

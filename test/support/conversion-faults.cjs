// Preloaded into a command. Each variable switches one fault on:
//   KILL_AT_CHANGE=N    the process is killed before its Nth rename or removal in a store, or of node.json
//   UNREADABLE_LMDB=RE  reads of data.mdb fail with ENOMEM while its folder has a file whose name matches
//   FREE_BYTES=N        every disk seems to have so much free space
const fs = require('node:fs');
const Module = require('node:module');
const { dirname } = require('node:path');

const { KILL_AT_CHANGE, UNREADABLE_LMDB, FREE_BYTES } = process.env;

function before(holder, name, hook) {
  const original = holder[name];
  holder[name] = (...all) => {
    hook(...all);
    return original(...all);
  };
}

if (KILL_AT_CHANGE) {
  let changes = 0;
  const count = (path, to) => {
    if (path === to || !/\/(store[.a-z]*\/|node\.json)/.test(path) || !fs.existsSync(path)) return;
    if (++changes === Number(KILL_AT_CHANGE)) process.kill(process.pid, 'SIGKILL');
  };
  for (const name of ['rename', 'unlink']) before(fs.promises, name, count);
}

if (UNREADABLE_LMDB) {
  before(fs, 'readSync', (descriptor, _buffer, _offset, _length, position) => {
    const path = fs.readlinkSync(`/proc/self/fd/${descriptor}`);
    // The meta pages stay readable.
    if (!path.endsWith('/data.mdb') || position < 8_192) return;
    if (fs.readdirSync(dirname(path)).some((name) => new RegExp(UNREADABLE_LMDB).test(name)))
      throw Object.assign(new Error('ENOMEM: not enough memory, read'), { code: 'ENOMEM', errno: -12 });
  });
}

if (FREE_BYTES) {
  const { statfs } = fs.promises;
  fs.promises.statfs = async (path) => {
    const counts = await statfs(path);
    return { ...counts, bavail: Math.floor(FREE_BYTES / counts.bsize) };
  };
}

Module.syncBuiltinESMExports();

// Preloaded into a command: the system seems to be one that does not tell who owns a socket.
const fs = require('node:fs');
const { syncBuiltinESMExports } = require('node:module');

const { readFile } = fs.promises;
fs.promises.readFile = (path, ...rest) =>
  readFile(String(path).startsWith('/proc/net/') ? '/nonexistent' : path, ...rest);
syncBuiltinESMExports();

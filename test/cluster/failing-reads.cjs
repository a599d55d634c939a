// Loaded into a node with --require. While the file that FAILING_READS names is there, reads of sorted files fail with EIO.
const fs = require('node:fs');
const Module = require('node:module');

// With that package, reads of cached blocks would pass by Node.js.
const load = Module._load;
Module._load = (name, ...rest) => {
  if (name === 'koffi') throw new Error('not installed');
  return load(name, ...rest);
};

const fails = (descriptor) =>
  fs.existsSync(process.env.FAILING_READS) && fs.readlinkSync(`/proc/self/fd/${descriptor}`).endsWith('.run');
const failure = () => Object.assign(new Error('EIO: i/o error, read'), { code: 'EIO', errno: -5 });

fs.readSync = new Proxy(fs.readSync, {
  apply(read, self, list) {
    if (fails(list[0])) throw failure();
    return Reflect.apply(read, self, list);
  },
});
fs.read = new Proxy(fs.read, {
  apply: (read, self, list) =>
    fails(list[0]) ? setImmediate(list.at(-1), failure()) : Reflect.apply(read, self, list),
});
Module.syncBuiltinESMExports();

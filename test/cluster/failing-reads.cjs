// Loaded into a node with --require. While the file that FAILING_READS names is there, reads of sorted files fail with EIO.
const fs = require('node:fs');
const Module = require('node:module');

// By `preadv2`, reads of cached blocks would pass by Node.js.
const load = Module._load;
Module._load = (name, ...rest) => {
  const loaded = load(name, ...rest);
  if (name !== '#koffi') return loaded;
  const funcOf = (library) => (signature) => {
    if (signature.includes('preadv2')) throw new Error('no such function');
    return library.func(signature);
  };
  return { ...loaded, load: (path) => ({ func: funcOf(loaded.load(path)) }) };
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

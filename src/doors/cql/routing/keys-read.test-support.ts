import { LeaderTransaction } from '../../../tablet/tablet-transaction.ts';

/** The most keys that one transaction reads during `work`, and the keys of all together. */
export async function keysRead(work: () => Promise<unknown>): Promise<{ most: number; all: number }> {
  const { prototype } = LeaderTransaction;
  const { begin, get, scan } = prototype;
  let [keys, most, all] = [0, 0, 0];
  const count = (): void => {
    most = Math.max(most, ++keys);
    all += 1;
  };
  prototype.begin = function (refusal) {
    keys = 0;
    begin.call(this, refusal);
  };
  prototype.get = function (key) {
    count();
    return get.call(this, key);
  };
  prototype.scan = function (lo, hi, reverse, visit) {
    scan.call(this, lo, hi, reverse, (key, value) => {
      count();
      return visit(key, value);
    });
  };
  await work().finally(() => Object.assign(prototype, { begin, get, scan }));
  return { most, all };
}

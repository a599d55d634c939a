/**
 * Cuts the range of hashes into any number of buckets, so that one more or less changes only one of them (linear hashing, by the first
 * bits). A bucket is named by the first 32 bits of its lowest hash. With 2^d + s buckets, the first s of the 2^d equal ranges are halved.
 */
export const PREFIX_RANGE = 2 ** 32;

/** The size of a bucket that is not halved. */
export function widestOf(buckets: number): number {
  return 2 ** (Math.clz32(buckets) + 1);
}

/** The bucket that is halved next. All before it are. */
export function nextHalved(buckets: number): number {
  return buckets * widestOf(buckets) - PREFIX_RANGE;
}

export function bucketOf(prefix: number, buckets: number): number {
  const width = prefix < nextHalved(buckets) ? widestOf(buckets) / 2 : widestOf(buckets);
  return Math.floor(prefix / width) * width;
}

/** The bucket with so many before it. */
export function bucketAt(index: number, buckets: number): number {
  const width = widestOf(buckets);
  const halved = nextHalved(buckets) / width;
  return index < 2 * halved ? (index * width) / 2 : (index - halved) * width;
}

/** Of a text that begins with a hash. */
export function prefixOf(key: string): number {
  return ((key.charCodeAt(0) << 24) | (key.charCodeAt(1) << 16) | (key.charCodeAt(2) << 8) | key.charCodeAt(3)) >>> 0;
}

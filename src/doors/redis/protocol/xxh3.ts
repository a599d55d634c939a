/** XXH3 with 64 bits, the default secret and seed 0, as the xxHash specification defines it: what DIGEST returns. */
const SECRET = Buffer.from(
  'b8fe6c3923a44bbe7c01812cf721ad1cded46de9839097db7240a4a4b7b3671fcb79e64eccc0e578825ad07dccff7221' +
    'b8084674f743248ee03590e6813a264c3c2852bb91c300cb88d0658b1b532ea371644897a20df94e3819ef46a9deacd8' +
    'a8fa763fe39c343ff9dcbbc7c70b4f1d8a51e04bcdb45931c89f7ec9d9787364eac5ac8334d3ebc3c581a0fffa1363eb' +
    '170ddd51b7f0da49d316552629d4689e2b16be587d47a1fc8ff8b8d17ad031ce45cb3a8f95160428afd7fbcabb4b407e',
  'hex',
);
const PRIMES_32 = [0x9e3779b1n, 0x85ebca77n, 0xc2b2ae3dn] as const;
const PRIMES_64 = [
  0x9e3779b185ebca87n,
  0xc2b2ae3d27d4eb4fn,
  0x165667b19e3779f9n,
  0x85ebca77c2b2ae63n,
  0x27d4eb2f165667c5n,
] as const;
const MIXERS = [0x165667919e3779f9n, 0x9fb21c651e98df25n] as const;
const STRIPE_BYTES = 64;
const BLOCK_STRIPES = 16;

const wrap = (value: bigint): bigint => BigInt.asUintN(64, value);
const shiftMix = (value: bigint, bits: bigint): bigint => value ^ (value >> bits);
const rotate = (value: bigint, bits: bigint): bigint => wrap(value << bits) | (value >> (64n - bits));
const fold = (product: bigint): bigint => wrap(product) ^ (product >> 64n);
const secret = (at: number): bigint => SECRET.readBigUInt64LE(at);
const avalanche = (value: bigint): bigint => shiftMix(wrap(shiftMix(wrap(value), 37n) * MIXERS[0]), 32n);

export function xxh3(input: Buffer): bigint {
  const { length } = input;
  if (length <= 3) return hashTiny(input);
  if (length <= 8) return hashShort(input);
  if (length > 240) return hashLong(input);
  if (length > 16) return hashMedium(input);
  const low = input.readBigUInt64LE(0) ^ secret(24) ^ secret(32);
  const high = input.readBigUInt64LE(length - 8) ^ secret(40) ^ secret(48);
  const swapped = Buffer.allocUnsafe(8);
  swapped.writeBigUInt64LE(low);
  return avalanche(BigInt(length) + swapped.readBigUInt64BE() + high + fold(low * high));
}

function hashTiny(input: Buffer): bigint {
  const { length } = input;
  let value = secret(56) ^ secret(64);
  if (length > 0) {
    const bytes = (input.readUInt8(0) << 16) | (input.readUInt8(length >> 1) << 24) | input.readUInt8(length - 1);
    value = BigInt((bytes ^ (length << 8) ^ SECRET.readUInt32LE(0) ^ SECRET.readUInt32LE(4)) >>> 0);
  }
  return shiftMix(wrap(shiftMix(wrap(shiftMix(value, 33n) * PRIMES_64[1]), 29n) * PRIMES_64[2]), 32n);
}

function hashShort(input: Buffer): bigint {
  const ends = (BigInt(input.readUInt32LE(0)) << 32n) | BigInt(input.readUInt32LE(input.length - 4));
  const keyed = ends ^ secret(8) ^ secret(16);
  const value = wrap((keyed ^ rotate(keyed, 49n) ^ rotate(keyed, 24n)) * MIXERS[1]);
  return shiftMix(wrap((value ^ ((value >> 35n) + BigInt(input.length))) * MIXERS[1]), 28n);
}

function hashMedium(input: Buffer): bigint {
  const { length } = input;
  const mix = (at: number, secretAt: number): bigint =>
    fold((input.readBigUInt64LE(at) ^ secret(secretAt)) * (input.readBigUInt64LE(at + 8) ^ secret(secretAt + 8)));
  let sum = BigInt(length) * PRIMES_64[0];
  if (length <= 128) {
    for (let at = 0; 2 * at < length; at += 16) sum += mix(at, 2 * at) + mix(length - at - 16, 2 * at + 16);
    return avalanche(sum);
  }
  for (let at = 0; at < 128; at += 16) sum += mix(at, at);
  sum = avalanche(sum);
  for (let at = 128; at + 16 <= length; at += 16) sum += mix(at, at - 125);
  return avalanche(sum + mix(length - 16, 119));
}

function hashLong(input: Buffer): bigint {
  const [first, second, third, fourth, fifth] = PRIMES_64;
  const lanes = BigUint64Array.of(PRIMES_32[2], first, second, third, fourth, PRIMES_32[1], fifth, PRIMES_32[0]);
  const words = new DataView(input.buffer, input.byteOffset, input.length);
  const keys = new DataView(SECRET.buffer, SECRET.byteOffset, SECRET.length);
  const lane = (index: number): bigint => lanes[index] as bigint;
  const accumulate = (at: number, secretAt: number): void => {
    for (let index = 0; index < 8; index += 1) {
      const word = words.getBigUint64(at + 8 * index, true);
      const keyed = word ^ keys.getBigUint64(secretAt + 8 * index, true);
      lanes[index ^ 1] = lane(index ^ 1) + word;
      lanes[index] = lane(index) + (keyed & 0xffff_ffffn) * (keyed >> 32n);
    }
  };
  for (let stripe = 0; (stripe + 1) * STRIPE_BYTES < input.length; stripe += 1) {
    accumulate(stripe * STRIPE_BYTES, 8 * (stripe % BLOCK_STRIPES));
    if (stripe % BLOCK_STRIPES < BLOCK_STRIPES - 1) continue;
    for (let index = 0; index < 8; index += 1)
      lanes[index] = (shiftMix(lane(index), 47n) ^ secret(128 + 8 * index)) * PRIMES_32[0];
  }
  accumulate(input.length - STRIPE_BYTES, 121);
  let sum = BigInt(input.length) * first;
  for (let index = 0; index < 8; index += 2) {
    sum += fold((lane(index) ^ secret(11 + 8 * index)) * (lane(index + 1) ^ secret(19 + 8 * index)));
  }
  return avalanche(sum);
}

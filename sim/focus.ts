/**
 * What a seed is about. Rare states need several things at once (a short log, a slow follower, a spare node), which independent draws
 * bring together in hardly any seed: so most seeds have a shape that favours one part of the system, and the faults that stir it.
 */
import type { Prng } from '../src/base/prng.ts';
import type { FaultKind } from './faults/fault.ts';
import { BASES_SEED_FIRST, PROCESSES_SEED_FIRST, STANDBY_SEED_FIRST, type Swarm } from './swarm.ts';

const PARTS = ['snapshots', 'members', 'leaders', 'disks'] as const;
export const FOCUS_NAMES = [
  'anything',
  'machines',
  'redis',
  'cql',
  'redisSearch',
  'cqlSearch',
  'links',
  'copies',
  'growth',
  'zones',
  'placement',
  'reshapes',
  'filling',
  'standby',
  'bases',
  'processes',
  ...PARTS,
] as const;
/** Those whose seeds are expensive come less often. */
const ROTATION = [
  'machines',
  ...PARTS,
  'redis',
  ...PARTS,
  'anything',
  ...PARTS,
  'cql',
  'redisSearch',
  'placement',
  'cqlSearch',
  'filling',
  'links',
  'copies',
  'growth',
  'zones',
  'reshapes',
] as const;
export type FocusName = (typeof FOCUS_NAMES)[number];

export interface Focus {
  /** Takes the place of what was drawn. */
  readonly shape: (prng: Prng) => Partial<Swarm>;
  /** Each is on in half of the seeds, each of the others in `otherShare` of them. */
  readonly kinds: readonly FaultKind[];
  readonly otherShare: number;
  /** Of its seeds, those in which disks lose what was durable; a quarter when left out. */
  readonly damageShare?: number;
  /** One of these comes on top of the others. */
  readonly adds?: readonly FaultKind[];
  /** How often it comes; once in a second or two when left out. */
  readonly addedPerSecond?: number;
  /** The share of its seeds in which tablets are split and merged, too. */
  readonly reshapes?: number;
  /** Zones are lost, nodes replaced, and the factor changed (faults/placement.ts). */
  readonly changesPlacement?: true;
  /** Addresses change, and a clock is far off. */
  readonly changesMachines?: true;
  /** Data fills the disks, and is deleted (faults/filling.ts). */
  readonly fillsDisks?: true;
}

export function focusOf(seed: number): Focus {
  return FOCUSES[focusNameOf(seed)];
}

/** The focuses that have a range of seeds to themselves, the highest first. */
export const OWN_SEEDS = [
  { focus: 'processes', first: PROCESSES_SEED_FIRST },
  { focus: 'bases', first: BASES_SEED_FIRST },
  { focus: 'standby', first: STANDBY_SEED_FIRST },
] as const;

export function focusNameOf(seed: number): FocusName {
  return OWN_SEEDS.find(({ first }) => seed >= first)?.focus ?? (ROTATION[seed % ROTATION.length] as FocusName);
}

/** Few tablets under a light load: faults meet the group that matters, and a seed is cheap. */
function small(prng: Prng, sizes: readonly number[]): Partial<Swarm> {
  const nodes = prng.pick(sizes);
  return {
    nodes,
    replicationFactor: Math.min(nodes, 3),
    tablets: prng.pick([1, 1, 2]),
    clients: 2 + prng.below(3),
    think_ms: prng.pick([20, 50]),
    clientTimeout_ms: prng.pick([100, 500]),
    piece_bytes: 0,
    faultsFrom_ms: 800,
    safety_ms: 4_000,
  };
}

function doorFocus(door: Swarm['door']): Focus {
  return {
    shape: (prng) => ({ ...small(prng, [3, 3, 4]), tablets: prng.pick([3, 4]), door, clients: 0, chunkEntries: 20 }),
    kinds: ['transfer', 'moveReplica', 'drain', 'crash', 'pause', 'partitionOne', 'clog', 'loseReplies'],
    otherShare: 0.06,
    adds: ['cutLink', 'transfer'],
    reshapes: 0.6,
  };
}

/** Small pieces and a slow network make a search last long enough for writes and faults to come between its pieces. */
function searchFocus(door: Swarm['door']): Focus {
  const focus = doorFocus(door);
  const shape = (prng: Prng): Partial<Swarm> => ({
    ...focus.shape(prng),
    searches: true,
    thresholdSeed: prng.uint32(),
    tablets: prng.pick([1, 1, 2]),
    latency_ms: 5,
    jitter_ms: prng.pick([0, 1]),
    // An index has many keys, so with tiny files and messages a seed would spend its time below the door.
    storeSizes: ROOMY_STORE,
    chunkEntries: 1_000,
    inFlightBytesMax: MIB,
    window_bytes: MIB,
    messagesInflight: 256,
    message_bytes: MIB,
    faultsFrom_ms: 1_500,
  });
  // A leader has to come back to a tablet for which it has kept something.
  return { ...focus, shape, adds: ['transfer'], addedPerSecond: 3, reshapes: 0.7 };
}

const MIB = 1024 * 1024;
const ROOMY_STORE = { blockBytes: 1_024, fileBytes: 32 * 1024, runsMax: 5, quiet_ms: 3_000 };
/** A seal and a step take many commits each, and a run is to have many of both. */
const BRISK = { latency_ms: 0.2, jitter_ms: 1, syncJitter_ms: 0.5, inFlightBytesMax: MIB };
const ONE_SMALL_DISK = [2, 1_024, 1_024, 1_024, 1_024].map((size) => size * MIB);

/** Of the cluster whose backup a standby follows. */
export const PRIMARY_FOCUS: Focus = {
  shape: (prng) => ({
    ...small(prng, [1, 1, 3]),
    ...BRISK,
    pairRole: 'primary',
    storeSizes: ROOMY_STORE,
    tablets: prng.pick([1, 2, 3]),
    slotsPerTablet: 3,
    readShare: 0.1,
    calmShare: 0.5,
  }),
  kinds: ['crash', 'transfer', 'partitionOne', 'drain'],
  otherShare: 0,
  damageShare: 0,
  reshapes: 0.8,
};

function standbyShape(prng: Prng): Partial<Swarm> {
  const door = prng.pick([null, null, 'redis', 'cql'] as const);
  // Clients beside the doors would miss their writes when a primary becomes a standby.
  const pairRole = door !== null && prng.chance(0.5) ? 'primary' : 'standby';
  return {
    ...small(prng, [1, 3, 3, 4]),
    ...BRISK,
    door,
    pairRole,
    clients: door === null ? 1 : 0,
    chunkEntries: 20,
    storeSizes: ROOMY_STORE,
    safety_ms: 5_000,
  };
}

function basesShape(prng: Prng): Partial<Swarm> {
  const shape = standbyShape(prng);
  const role = prng.chance(0.7) ? ({ pairRole: 'restored', clients: 0 } as const) : {};
  // With a short log, replicas that lag get snapshots beside the files.
  const log = prng.chance(0.5) ? { retainedLogBytes: 1_024, flushInterval_ms: 100 } : {};
  return { ...shape, ...role, ...log, copiesLargeBases: true };
}

function processesShape(prng: Prng): Partial<Swarm> {
  const processes = prng.pick([
    [3],
    [2, 2],
    [2, 2, 2],
    [2, 2, 2],
    [3, 3, 3],
    [4, 1, 1],
    [1, 1, 1],
    [3, 2, 1],
    [2, 1, 2, 2],
  ]);
  return {
    ...small(prng, [processes.length]),
    processes,
    replicationFactor: prng.pick([3, 3, 3, 3, 1]),
    tablets: prng.pick([2, 4, 6]),
    zones: prng.pick(['a', 'abc']),
    balanceAfter_ms: 500,
    healAfter_ms: prng.pick([0, 300, 1_500]),
    splitBytes: prng.pick([0, 0, 1024 ** 3]),
    faultsFrom_ms: prng.pick([0, 1_200, 1_200]),
    safety_ms: 5_000,
  };
}

const FOCUSES: Readonly<Record<FocusName, Focus>> = {
  anything: { shape: () => ({}), kinds: [], otherShare: 0.35, reshapes: 0.5 },
  redis: doorFocus('redis'),
  cql: doorFocus('cql'),
  redisSearch: searchFocus('redis'),
  cqlSearch: searchFocus('cql'),
  standby: {
    shape: standbyShape,
    kinds: [
      'crash',
      'crashAtChange',
      'powerCutAll',
      'pause',
      'partitionOne',
      'clog',
      'loseReplies',
      'moveReplica',
      'addNode',
      'drain',
    ],
    otherShare: 0,
    adds: ['transfer', 'cutLink'],
    reshapes: 0.8,
  },
  bases: {
    shape: basesShape,
    kinds: [
      'crash',
      'crashAtChange',
      'powerCutAll',
      'pause',
      'partitionOne',
      'clog',
      'loseReplies',
      'moveReplica',
      'addNode',
      'diskFull',
      'diskStall',
    ],
    otherShare: 0,
    adds: ['transfer', 'moveReplica', 'crash'],
    reshapes: 0.8,
  },
  processes: {
    shape: processesShape,
    // None that stops a clock or moves an address, which the processes of a machine share.
    kinds: ['crash', 'crashAtChange', 'pause', 'partitionOne', 'clog', 'drain', 'transfer', 'moveReplica', 'wallJump'],
    otherShare: 0,
    damageShare: 0.15,
    reshapes: 0.3,
  },
  machines: {
    shape: (prng) => ({ ...small(prng, [2, 3, 3, 4]), tablets: prng.pick([2, 4]), balanceAfter_ms: 500 }),
    kinds: ['addNode', 'removeNode', 'diskFull', 'suspend', 'crash', 'drain'],
    otherShare: 0.06,
    changesMachines: true,
  },
  zones: {
    shape: (prng) => ({
      ...small(prng, [4, 5, 5, 6]),
      tablets: prng.pick([3, 5]),
      zones: prng.pick(['ab', 'abc', 'abc']),
      balanceAfter_ms: 500,
      healAfter_ms: prng.pick([300, 1_500]),
    }),
    kinds: ['addNode', 'removeNode', 'crash', 'suspend', 'partitionOne', 'drain', 'diskFull'],
    otherShare: 0.03,
    damageShare: 0.1,
  },
  placement: {
    shape: (prng) => ({
      ...small(prng, [3, 3, 4, 6, 5]),
      tablets: prng.pick([2, 3]),
      zones: prng.pick(['a', 'abc', 'aaabccb', 'aaabccb']),
      balanceAfter_ms: 500,
      healAfter_ms: prng.pick([0, 300, 1_500]),
      splitBytes: prng.pick([0, 1024 ** 3]),
      safety_ms: 6_000,
    }),
    kinds: ['removeNode', 'crash', 'diskFull', 'moveReplica'],
    otherShare: 0.02,
    damageShare: 0.15,
    changesPlacement: true,
    reshapes: 0.5,
  },
  reshapes: {
    shape: (prng) => ({
      ...small(prng, [1, 3, 3, 3, 4, 5]),
      slotsPerTablet: 3,
      calmShare: 0.5,
      balanceAfter_ms: prng.pick([0, 0, 500]),
      splitBytes: 1024 ** 3,
    }),
    kinds: [
      'crash',
      'crashAtChange',
      'crashInWrite',
      'powerCutAll',
      'transfer',
      'moveReplica',
      'partitionOne',
      'addNode',
    ],
    otherShare: 0.1,
    damageShare: 0.3,
    reshapes: 1,
  },
  filling: {
    shape: (prng) => ({
      ...small(prng, [1, 3, 3, 4, 4, 5, 5]),
      tablets: prng.pick([3, 5]),
      clients: 2,
      // The first disk fills, or two, or all.
      disk_bytes: prng.pick([ONE_SMALL_DISK, ONE_SMALL_DISK, [2 * MIB, 2.5 * MIB, 1_024 * MIB], [2 * MIB]]),
      walSegment_bytes: 512 * 1024,
      block_bytes: 512,
      inFlightBytesMax: 64 * 1024,
      window_bytes: 1024 * 1024,
      wal_bytes_max: 2 * 512 * 1024,
      // With the longest, the WAL's bound and the disk cause most flushes.
      flushInterval_ms: prng.pick([100, 300, 20_000]),
      balanceAfter_ms: prng.pick([0, 500]),
    }),
    kinds: ['crash', 'crashAtChange', 'transfer', 'drain'],
    otherShare: 0,
    damageShare: 0,
    fillsDisks: true,
  },
  links: {
    shape: (prng) => ({
      ...small(prng, [3, 3, 4, 5]),
      tablets: prng.pick([3, 4]),
      catalogPause_ms: 200,
      calmShare: 0.5,
      safety_ms: 6_000,
    }),
    kinds: ['partitionHalf', 'crash', 'suspend', 'transfer'],
    otherShare: 0.03,
    damageShare: 0.1,
    adds: ['cutLink'],
    reshapes: 0.5,
  },
  copies: {
    shape: (prng) => ({ ...small(prng, [3, 3, 4, 5]), calmShare: 0.3, faultsFrom_ms: 1_500 }),
    kinds: ['transfer', 'breakConnection'],
    otherShare: 0.02,
    damageShare: 0.1,
    adds: ['rollBack', 'rollBack', 'startCopy'],
    reshapes: 0.3,
  },
  growth: {
    shape: (prng) => ({ ...small(prng, [1, 1, 2]), replicationFactor: prng.pick([3, 3, 5]) }),
    kinds: ['crash', 'cutLink', 'partitionOne', 'powerCutAll'],
    otherShare: 0.06,
    adds: ['addNode'],
  },
  snapshots: {
    shape: (prng) => ({
      ...small(prng, [3, 4]),
      retainedLogBytes: 1_024,
      flushInterval_ms: prng.pick([100, 300]),
      chunkEntries: 2,
      slotsPerTablet: 3,
      keysPerSlot: 6,
      readShare: 0.1,
      latency_ms: 0.2,
      jitter_ms: prng.pick([0, 1]),
      window_bytes: prng.pick([200, 200, 4 * 1024]),
      bulk_bytes_per_second: prng.pick([4_000, 64 * 1024 * 1024]),
      messagesInflight: prng.pick([2, 256]),
    }),
    kinds: [
      'clog',
      'crash',
      'lagAndBreak',
      'moveSender',
      'forsakeInstalled',
      'crashWhileInstalling',
      'vanishWhileSending',
    ],
    otherShare: 0.06,
  },
  members: {
    shape: (prng) => small(prng, [2, 3, 4, 5, 5]),
    kinds: ['moveReplica', 'removeNode', 'addNode', 'vanishAfterChange', 'partitionOne', 'diskStall'],
    otherShare: 0.06,
  },
  leaders: {
    shape: (prng) => ({ ...small(prng, [3, 3, 3, 5]), requestTimeout_ms: prng.pick([500, 5_000, 5_000]) }),
    kinds: [
      'transfer',
      'deposeTwice',
      'failedTransfer',
      'restartSupporter',
      'pauseLeader',
      'firewall',
      'partitionOne',
      'partitionBridge',
      'pause',
      'workerStall',
      'crash',
    ],
    otherShare: 0.06,
  },
  disks: {
    damageShare: 0.5,
    shape: (prng) => ({
      ...small(prng, [1, 3, 3]),
      calmShare: 0.3,
      flushInterval_ms: prng.pick([100, 300, 1_000]),
    }),
    kinds: [
      'crashAtChange',
      'crashInWrite',
      'stallAndCrash',
      'powerCutAll',
      'diskError',
      'diskFull',
      'diskStall',
      'drain',
      'oversizedWrite',
    ],
    otherShare: 0.06,
  },
};

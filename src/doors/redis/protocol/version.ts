/** The version of Redis whose behaviour and fields the door shows: clients switch features on by it. */
export const REDIS_VERSION = '7.4.0';

/** Clients ask for these modules before they use their commands. The versions are those that came with that Redis. */
export const MODULES = [
  { name: 'ReJSON', version: 20_800 },
  { name: 'search', version: 21_000 },
] as const;

/** The families that are compared. A new family is one module and one line here. */

import { aclFamily } from './acl.test-support.ts';
import { bitmapFamily } from './bitmap.test-support.ts';
import { blockingFamily } from './blocking.test-support.ts';
import { databaseFamily } from './database.test-support.ts';
import type { Family } from './family.test-support.ts';
import { genericFamily } from './generic.test-support.ts';
import { geoFamily } from './geo.test-support.ts';
import { hashFamily } from './hash.test-support.ts';
import { hyperloglogFamily } from './hyperloglog.test-support.ts';
import { listFamily } from './list.test-support.ts';
import { fieldExpiryFamily, increxFamily, redis8Family } from './redis-8.test-support.ts';
import { luaFamily, scriptFamily } from './script.test-support.ts';
import { setFamily } from './set.test-support.ts';
import { sortedSetFamily } from './sorted-set.test-support.ts';
import {
  streamFamily,
  streamProducersFamily,
  streamReferencesFamily,
  streamReleaseFamily,
} from './stream.test-support.ts';
import { stringFamily } from './string.test-support.ts';

const onKeys: readonly Family[] = [
  stringFamily,
  hashFamily,
  setFamily,
  sortedSetFamily,
  listFamily,
  genericFamily,
  bitmapFamily,
  hyperloglogFamily,
  geoFamily,
  streamFamily,
  blockingFamily,
];

export const families: readonly Family[] = [
  ...onKeys,
  scriptFamily(onKeys),
  luaFamily,
  databaseFamily,
  aclFamily,
  redis8Family,
  increxFamily,
  fieldExpiryFamily,
  streamReferencesFamily,
  streamProducersFamily,
  streamReleaseFamily,
];

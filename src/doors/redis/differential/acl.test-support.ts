/** Rules of a user, and what they let it do. */
import * as fc from 'fast-check';
import { command, type Family, mix, some, step } from './family.test-support.ts';

const hashes = ['a', 'b'].flatMap((digit) => [`#${digit.repeat(64)}`, `!${digit.repeat(64)}`]);
const RULES = `on off nopass resetpass reset ~a* %R~b* %W~b* allkeys resetkeys &a* allchannels resetchannels +@all -@all
+@read +@write -@dangerous -@stream +@pubsub +get -set +xinfo -xinfo|groups +eval`;
const name = fc.constantFrom('a1', 'b1', 'c1');
const asked = fc.oneof(
  command(fc.constantFrom('GET', 'DEL', 'XLEN', 'SUBSCRIBE', 'KEYS'), name),
  command(fc.constantFrom('SET', 'COPY', 'MOVE', 'BLPOP', 'PUBLISH', 'SWAPDB'), name, name),
  command('XINFO', fc.constantFrom('GROUPS', 'STREAM'), name),
  command('EVAL', 'return 1', '1', name),
);

export const aclFamily: Family = {
  name: 'acl',
  mixed: false,
  // The door words its refusals as Redis 7.0 does.
  normalize: (_step, reply) => reply.replace(/^\$\d+\r\n(This user|User u) has/, ''),
  prelude: [['ACL', 'SETUSER', 'u', 'reset']],
  steps: mix(
    [1, step(command('ACL', 'SETUSER', 'u', some(fc.constantFrom(...RULES.split(/\s/), ...hashes), 1, 3)))],
    [1, step(command('ACL', 'SETUSER', 'u', fc.constantFrom('+@all', '+nothing', '#short')))],
    [4, step(command('ACL', 'DRYRUN', 'u', asked))],
  ),
};

import { expect, test } from 'vitest';
import { FolkmootError } from '../../base/errors.ts';
import { ErrorAnswer } from '../repository/target.ts';
import { CatchUp } from './catch-up.ts';

const BUSY = new ErrorAnswer('BACKUP_TARGET_UNREACHABLE', 'answers 503', '');
const REFUSED = new FolkmootError('BACKUP_TARGET_UNREACHABLE', 'connection refused', '');
const PROMOTION = { catchesUp: true, marks: true, time_ms: 0, replaces: true, since: 0, shortfall: '' };

/** The second in which the target is given up, and why. Null if it is still waited for after ten minutes. */
function givenUp(eachSecond: (catchUp: CatchUp, second: number) => void, request = {}) {
  const catchUp = new CatchUp({ ...PROMOTION, ...request }, 's3://east');
  for (let second = 0; second < 600; second += 1) {
    eachSecond(catchUp, second);
    if (catchUp.shortfall !== '') return [second, catchUp.shortfall];
    catchUp.slept(1_000);
  }
  return null;
}

test('a target that is silent or gone gets three seconds, and a minute for all or nothing', () => {
  expect(givenUp(() => {})).toEqual([3, 's3://east has not answered for 3 s']);
  expect(givenUp((catchUp) => catchUp.failed('probe', REFUSED))).toEqual([3, 'connection refused']);
  expect(givenUp(() => {}, { isAllOrNothing: true })).toEqual([60, 's3://east has not answered for 60 s']);
});

test('a promotion without a flag fails within seconds, whether the target is silent or answers with errors', () => {
  const request = { isAllOrNothing: true, failsFast: true };
  expect(givenUp(() => {}, request)).toEqual([3, 's3://east has not answered for 3 s']);
  expect(givenUp((catchUp) => catchUp.failed('probe', BUSY), request)).toEqual([8, 'answers 503']);
});

test('a target that answers with errors gets a minute, also if it falls silent in it', () => {
  expect(givenUp((catchUp) => catchUp.failed('probe', BUSY))).toEqual([60, 'answers 503']);
  const restarting = (catchUp: CatchUp, second: number) => catchUp.failed('probe', second < 2 ? BUSY : REFUSED);
  expect(givenUp(restarting)).toEqual([60, 'connection refused']);
});

test('an object that cannot be read ends the wait, although listings work', () => {
  const partly = (catchUp: CatchUp) => {
    catchUp.succeeded('probe');
    catchUp.failed('object', BUSY);
  };
  expect(givenUp(partly)).toEqual([60, 'answers 503']);
});

test('a long backlog is waited for while each read succeeds in the end', () => {
  const slowly = (catchUp: CatchUp, second: number) => {
    const read = `object ${Math.floor(second / 20)}`;
    if (second % 20 === 19) catchUp.succeeded(read);
    else catchUp.failed(read, BUSY);
  };
  expect(givenUp(slowly)).toBeNull();
});

import { beforeEach, expect, test } from 'vitest';
import { ManualClock } from '../transport/world.test-support.ts';
import { LINE_LENGTH_MAX, WAIT_MS_MAX, type WaitingLogin } from './login-lines.ts';
import { LoginThrottle } from './login-throttle.ts';

const address = '10.0.0.9';
let clock: ManualClock;
let throttle: LoginThrottle;
let guesses: number;

beforeEach(() => {
  clock = new ManualClock();
  throttle = new LoginThrottle(clock);
  guesses = 0;
});

/** As a door does it. */
function attempt(at: LoginThrottle, user: string, sends: WaitingLogin['sends'], done: WaitingLogin['done']): void {
  if (at.isOpen(user, address)) done(true);
  else if (at.wait({ user, address, sends, done }) === null) done(false);
}

/** Connections that each send the next wrong proof a millisecond after an answer. */
function keepGuessing(connections: number, userOf: () => string, at = throttle): void {
  const guess = (): void => {
    const user = userOf();
    attempt(at, user, 'proof', (hasTurn) => {
      clock.after(1, guess);
      if (!hasTurn) return;
      guesses += 1;
      at.count(user, address);
      at.failed(user, address);
    });
  };
  for (let count = 0; count < connections; count += 1) guess();
}

/** How long a right password waits; null when it gets no turn. */
function waitOf(user: string, sends: WaitingLogin['sends'], at = throttle): number | null {
  const start_ms = clock.now_ms;
  let waited_ms: number | null = null;
  attempt(at, user, sends, (hasTurn) => {
    if (hasTurn) waited_ms = clock.now_ms - start_ms;
  });
  clock.advance(WAIT_MS_MAX[sends]);
  return waited_ms;
}

test.each([
  { who: 'a stranger', userOf: () => 'anna', allowed: 10 + 60 },
  { who: 'a known user', userOf: () => 'known', allowed: 100 + 600 },
  { who: 'ever new users', userOf: () => `user ${clock.now_ms} ${guesses}`, allowed: 100 + 600 },
])('a minute of guessing at $who with 200 connections makes $allowed guesses', ({ userOf, allowed }) => {
  throttle.succeeded('known', address);
  keepGuessing(200, userOf);
  clock.advance(60_050);
  expect(guesses).toBe(allowed);
});

test('behind 50 connections with an old password, a proof waits for 50 turns and a shown password for one', () => {
  throttle.succeeded('anna', address);
  keepGuessing(50, () => 'anna');
  clock.advance(10_050);
  expect(waitOf('anna', 'proof')).toBeCloseTo(5_050, -1);
  expect(waitOf('anna', 'password')).toBeCloseTo(50, -1);
});

test('known users with old passwords hold up no new user at their address', () => {
  for (const user of ['anna', 'bert']) {
    throttle.succeeded(user, address);
    keepGuessing(4, () => user);
  }
  clock.advance(60_000);
  expect(waitOf('carl', 'proof')).toBe(0);
});

test('nobody passes those who wait, also when their turn is overdue', () => {
  keepGuessing(11, () => 'anna');
  clock.now_ms += 1_000;
  expect(throttle.isOpen('anna', address)).toBe(false);
});

test('a line is bounded in length and time', () => {
  const answers: boolean[] = [];
  for (let count = 0; count < 10 + LINE_LENGTH_MAX + 5; count += 1)
    attempt(throttle, 'anna', 'proof', (hasTurn) => {
      if (hasTurn) throttle.count('anna', address);
      answers.push(hasTurn);
    });
  expect(answers).toEqual([...Array(10).fill(true), ...Array(5).fill(false)]);
  clock.advance(WAIT_MS_MAX.proof);
  expect([answers.length, answers.filter(Boolean).length, clock.planned]).toEqual([15 + LINE_LENGTH_MAX, 40, 0]);
});

test('the processes of a machine share one allowance, and each of them gets turns', () => {
  const other = new LoginThrottle(clock);
  throttle.onNews = (...news) => other.heard(...news);
  other.onNews = (...news) => throttle.heard(...news);
  throttle.succeeded('anna', address);
  keepGuessing(4, () => 'anna');
  clock.advance(10_050);
  expect(waitOf('anna', 'proof', other)).toBeCloseTo(50, -1);
  keepGuessing(4, () => 'anna', other);
  clock.advance(20_000);
  expect(guesses).toBeLessThanOrEqual(100 + 600 + 2);
  for (const at of [throttle, other]) expect(waitOf('anna', 'proof', at)).toBeCloseTo(900, -3);
});

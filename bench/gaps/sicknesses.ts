/** The rows of the benchmark. Faults of the network are nftables rules in the router between the nodes; clients are spared. */
import { execFileSync } from 'node:child_process';
import type { Subject } from './subject.ts';

export interface Sickness {
  readonly name: string;
  readonly needsRouter: boolean;
  /** Whether the victim's tablets should move at all. */
  readonly movesLeaders: boolean;
  /** Undefined where the subject cannot have it. */
  strikeOf(subject: Subject): (() => unknown) | undefined;
}

const TABLE = 'inet sickness';

function ofMachine(name: string, strikeOf: Sickness['strikeOf'], movesLeaders = true): Sickness {
  return { name, needsRouter: false, movesLeaders, strikeOf };
}

function ofNetwork(name: string, matches: (subject: Subject) => readonly string[]): Sickness {
  const strikeOf = (subject: Subject) => (): void => {
    const rules = matches(subject).map((match) => `${match} drop;`);
    nft(`table ${TABLE} { chain forward { type filter hook forward priority 0; ${rules.join(' ')} }; }`);
  };
  return { name, needsRouter: true, movesLeaders: true, strikeOf };
}

function bothWays(condition: string): (subject: Subject) => string[] {
  return ({ victimHost }) => ['saddr', 'daddr'].map((end) => `ip ${end} ${victimHost} ${condition}`);
}

export const SICKNESSES: readonly Sickness[] = [
  ofMachine('killed', (subject) => () => subject.kill()),
  ofMachine('paused (SIGSTOP)', (subject) => () => subject.pause()),
  ofNetwork('one link down', ({ victimHost: a, peerHost: b }) => [
    `ip saddr ${a} ip daddr ${b}`,
    `ip saddr ${b} ip daddr ${a}`,
  ]),
  ofNetwork('wrong MTU', bothWays('meta length > 1400')),
  ofNetwork('10 % packet loss', bothWays('numgen random mod 100 < 10')),
  ofNetwork('30 % packet loss', bothWays('numgen random mod 100 < 30')),
  ofNetwork('only sends', ({ victimHost }) => [`ip daddr ${victimHost}`]),
  ofNetwork('only receives', ({ victimHost }) => [`ip saddr ${victimHost}`]),
  ofMachine('syncs of 400 ms', ({ slowDisk }) => slowDisk && (() => slowDisk(400))),
  ofMachine('PostgreSQL hangs', ({ pausePostgres }) => pausePostgres, false),
];

export function healNetwork(): void {
  nft(`table ${TABLE} {}\ndelete table ${TABLE}`);
}

function nft(script: string): void {
  execFileSync('nft', [script]);
}

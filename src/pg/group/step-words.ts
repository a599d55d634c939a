/** What `pg status` and the console say that a server is doing. */
import type { Step } from './next-step.ts';

const WORDS: Readonly<Record<Exclude<Step['do'], 'nothing' | 'together'>, string>> = {
  fence: 'stopping at once',
  stop: 'stopping',
  remember: 'saving its state',
  tell: 'reporting to the cluster',
  discard: 'removing an unused database',
  free: 'deleting its data',
  found: 'creating the database',
  'found-start': 'starting as the first primary',
  start: 'starting',
  follow: 'connecting to the primary',
  cut: 'leaving the old primary',
  'try-cut': 'leaving the old primary',
  synchronous: 'setting its synchronous standbys',
  promote: 'becoming the primary',
  'open-epoch': 'opening for writes',
  barrier: 'confirming a change of standbys',
  rebuild: "copying the primary's data",
  demand: 'asking the old primary to stop',
  'hand-over': 'handing over to the next primary',
};

export function doingOf(step: Step): string {
  if (step.do === 'nothing') return step.why;
  return step.do === 'together' ? step.steps.map(doingOf).join(' and ') : WORDS[step.do];
}

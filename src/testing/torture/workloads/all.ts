/** The workloads of every run, as a table. A door or a type that is to be verified gets a line here. */
import type { Workload } from '../workload.ts';
import { appendWorkload } from './append.ts';
import { hashWorkload, listWorkload, setWorkload, sortedSetWorkload } from './collections.ts';
import { counterWorkload } from './counter.ts';
import { cqlCounterWorkload } from './cql-counter.ts';
import { cqlBatchWorkload, cqlListWorkload, cqlLoggedBatchWorkload } from './cql-lists.ts';
import { cqlNewestWorkload } from './cql-newest.ts';
import { cqlRangesWorkload } from './cql-ranges.ts';
import { cqlOnceWorkload, cqlRegisterWorkload } from './cql-registers.ts';
import { largeHashWorkload, largeSortedSetWorkload } from './large-collections.ts';
import { lockWorkload } from './lock.ts';
import { onceWorkload } from './once.ts';
import { pipelineWorkload } from './pipeline.ts';
import {
  postgresCounterWorkload,
  postgresOnceWorkload,
  postgresRegisterWorkload,
  postgresTransactionsWorkload,
} from './postgres.ts';
import { blockingQueueWorkload, streamWorkload } from './queues.ts';
import { registerWorkload } from './register.ts';
import { scriptsWorkload, transactionsWorkload } from './transactions.ts';

export const WORKLOADS: readonly Workload[] = [
  registerWorkload,
  counterWorkload,
  appendWorkload,
  pipelineWorkload,
  lockWorkload,
  transactionsWorkload,
  scriptsWorkload,
  blockingQueueWorkload,
  streamWorkload,
  listWorkload,
  setWorkload,
  sortedSetWorkload,
  hashWorkload,
  largeHashWorkload,
  largeSortedSetWorkload,
  onceWorkload,
  cqlRegisterWorkload,
  cqlCounterWorkload,
  cqlListWorkload,
  cqlBatchWorkload,
  cqlLoggedBatchWorkload,
  cqlNewestWorkload,
  cqlRangesWorkload,
  cqlOnceWorkload,
  postgresRegisterWorkload,
  postgresCounterWorkload,
  postgresTransactionsWorkload,
  postgresOnceWorkload,
];

/** The workload of a key: keys begin with its name. */
export function workloadNamed(key: string): Workload {
  const name = /^\{?(\w+):/.exec(key)?.[1] ?? '';
  const workload = WORKLOADS.find((candidate) => candidate.name === name);
  if (workload === undefined) throw new RangeError(`${key} is a key of no workload`);
  return workload;
}

/** What `/metrics` says about this door. */
import type { Metrics } from '../../base/metrics.ts';
import type { DoorStatistics } from './session/connection-context.ts';

interface Measured {
  readonly statistics: DoorStatistics;
  readonly connections: number;
  readonly supersededWrites: number;
}

export function registerCqlMetrics(metrics: Metrics, door: Measured): void {
  const of = door.statistics;
  of.monitor.register(metrics, 'cql');
  metrics.counter('folkmoot_cql_requests_total', 'CQL requests received', () => of.requests);
  metrics.counter('folkmoot_cql_prepared_total', 'Statements prepared', () => of.prepared);
  metrics.counter('folkmoot_cql_errors_total', 'Requests answered with an error', () => of.errors);
  metrics.counter(
    'folkmoot_cql_unknown_outcomes_total',
    'CQL requests that timed out with an unknown outcome',
    () => of.unknownOutcomes,
  );
  metrics.counter(
    'folkmoot_cql_superseded_writes_total',
    'Writes that lost, wholly or in part, to a newer timestamp in a tablet that this node leads',
    () => door.supersededWrites,
  );
  metrics.counter('folkmoot_cql_connections_total', 'Cassandra connections accepted', () => of.connectionsReceived);
  metrics.counter(
    'folkmoot_cql_connections_rejected_total',
    'Cassandra connections refused because there were too many',
    () => of.connectionsRejected,
  );
  metrics.gauge('folkmoot_cql_connections', 'Cassandra connections open', () => door.connections);
  metrics.counter('folkmoot_cql_input_bytes_total', 'Bytes read from Cassandra clients', () => of.bytesIn);
  metrics.counter('folkmoot_cql_output_bytes_total', 'Bytes written to Cassandra clients', () => of.bytesOut);
}

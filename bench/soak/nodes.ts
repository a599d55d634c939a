/** What the nodes use and leave undone during a soak run. */
import { jobBacklogs, scrape } from '../measure/job-backlogs.ts';
import { cpuOf_ms, diskOf_bytes, memoryOf } from '../measure/processes.ts';
import type { FolkmootCluster } from '../servers/folkmoot.ts';
import { sum } from '../statistics.ts';
import type { Reading } from './samples.ts';

const MEBIBYTE = 2 ** 20;

export class NodeSampler {
  readonly #cluster: FolkmootCluster;
  /** The longest since the last sample, of the jobs that have ever had one. */
  readonly #backlogs_s = new Map<string, number>();
  readonly #counters = new Map<string, number>();
  #metrics: readonly string[] = [];

  constructor(cluster: FolkmootCluster) {
    this.#cluster = cluster;
    for (const pid of cluster.pids) this.#growth(`${pid}`, cpuOf_ms(pid));
  }

  /** Throws when a node is gone. */
  async look(): Promise<void> {
    this.#metrics = await scrape(this.#cluster);
    for (const [job, seconds] of Object.entries(jobBacklogs(this.#metrics)))
      if (seconds > (this.#backlogs_s.get(job) ?? 0)) this.#backlogs_s.set(job, seconds);
  }

  /** `seconds`: since the last call. */
  take(seconds: number): Reading[] {
    const { pids, folders } = this.#cluster;
    const backlogs: [string, number][] = [['any job', Math.max(0, ...this.#backlogs_s.values())], ...this.#backlogs_s];
    for (const job of this.#backlogs_s.keys()) this.#backlogs_s.set(job, 0);
    const disk = (name: string, bytes: number): Reading => [
      'Disk of a node, MiB',
      name,
      bytes / folders.length / MEBIBYTE,
    ];
    return [
      ...pids.flatMap((pid, i): Reading[] => [
        ['CPU, % of a core', `node ${i + 1}`, this.#growth(`${pid}`, cpuOf_ms(pid)) / seconds / 10],
        ['Anonymous memory, MiB', `node ${i + 1}`, memoryOf(pid).anonymous_bytes / MEBIBYTE],
      ]),
      disk('data folder', sum(folders.map(diskOf_bytes))),
      disk('store', this.#total('store_size_bytes')),
      ...['expired', 'evicted'].map(
        (how): Reading => [
          'Keys removed a second',
          how,
          this.#growth(how, this.#total(`redis_${how}_keys_total`)) / seconds,
        ],
      ),
      ...backlogs.map(([job, longest_s]): Reading => ['Longest backlog, s', job, longest_s]),
    ];
  }

  #total(metric: string): number {
    return sum(
      this.#metrics.map((text) => Number(new RegExp(`^folkmoot_${metric}\\S* (\\S+)$`, 'm').exec(text)?.[1] ?? 0)),
    );
  }

  #growth(name: string, value: number): number {
    const before = this.#counters.get(name) ?? 0;
    this.#counters.set(name, value);
    return value - before;
  }
}

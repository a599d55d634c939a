/**
 * A load process: takes a plan, opens its connections, and runs until it is told to stop. One plan a process, so that no
 * point inherits another one's heap or connections.
 */

import { socketObstacle } from '#built/base/link/links';
import { LoadClient, type Tally } from './client.ts';
import { Histogram } from './histogram.ts';
import { KeySpace } from './keys.ts';
import { pace } from './pacer.ts';
import type { FromWorker, LoadPlan, ToWorker } from './plan.ts';

class LoadProcess {
  readonly #tally: Tally = {
    recording: false,
    operations: 0,
    misses: 0,
    moved: 0,
    waitShort: 0,
    errors: 0,
    errorSamples: [],
    latency: new Histogram(),
  };
  #clients: LoadClient[] = [];
  #busy = 0;
  #rate: number | undefined;
  /** At a fixed rate: clients without a batch, and the times of batches without a client. */
  readonly #free: LoadClient[] = [];
  readonly #due_ms: number[] = [];
  readonly #rates: number[] = [];
  #recorded_ms = 0;
  #cpuAtRecord = process.cpuUsage();

  async handle(message: ToWorker): Promise<void> {
    switch (message.type) {
      case 'plan':
        await this.#open(message.plan);
        return send({ type: 'open' });
      case 'start':
        this.#busy = this.#clients.length;
        if (this.#rate === undefined) for (const client of this.#clients) client.start();
        else this.#startPool(this.#rate);
        return;
      case 'record':
        this.#tally.recording = true;
        this.#recorded_ms = performance.now();
        this.#cpuAtRecord = process.cpuUsage();
        return this.#noteEachSecond();
      case 'stop':
        return this.#stop();
      case 'close':
        for (const client of this.#clients) client.close();
        process.disconnect?.();
    }
  }

  async #open(plan: LoadPlan): Promise<void> {
    const obstacle = plan.kind === 'cheap' ? socketObstacle() : undefined;
    if (obstacle !== undefined)
      console.warn(`The load is not cheap here, since it has no batched sockets: ${obstacle}`);
    const keys = new KeySpace(plan.keyCount, plan.nodes.length, plan.slots);
    // A fill goes through the lists as they were.
    if (!plan.fill) setInterval(() => keys.refresh(), 500).unref();
    const { firstKey = 0, shape } = plan;
    const filled = plan.nodes.map(
      (_, node) => keys.keysOf(node).filter((key) => key < firstKey).length * shape.members,
    );
    this.#rate = plan.rate;
    const onFree = plan.rate === undefined ? undefined : (client: LoadClient) => this.#onFree(client);
    const shared = { ...plan, onFree, keys, tally: this.#tally, filled, onIdle: () => this.#onIdle() };
    this.#clients = Array.from(
      { length: plan.clients },
      (_, index) => new LoadClient({ ...shared, seed: plan.seed + index * 7_919 }),
    );
    await Promise.all(this.#clients.map((client) => client.open()));
  }

  #startPool(rate: number): void {
    this.#free.push(...this.#clients);
    pace(rate, (due_ms) => {
      const client = this.#free.pop();
      if (client === undefined) this.#due_ms.push(due_ms);
      else client.start(due_ms);
    });
  }

  #onFree(client: LoadClient): void {
    const due_ms = this.#due_ms.shift();
    if (due_ms === undefined) this.#free.push(client);
    else client.start(due_ms);
  }

  #noteEachSecond(): void {
    let last = { at_ms: performance.now(), operations: 0 };
    setInterval(() => {
      const now = { at_ms: performance.now(), operations: this.#tally.operations };
      this.#rates.push(((now.operations - last.operations) * 1_000) / (now.at_ms - last.at_ms));
      last = now;
    }, 1_000).unref();
  }

  #stop(): void {
    const { recording: _, latency, ...counts } = this.#tally;
    const cpu = process.cpuUsage(this.#cpuAtRecord);
    this.#tally.recording = false;
    for (const due_ms of this.#due_ms) latency.record((performance.now() - due_ms) * 1_000, 1);
    for (const client of this.#clients) client.stop();
    send({
      type: 'counts',
      counts: {
        ...counts,
        rates: this.#rates,
        window_ms: performance.now() - this.#recorded_ms,
        cpu_ms: (cpu.user + cpu.system) / 1_000,
        latency: latency.toJSON(),
      },
    });
  }

  /** A client has nothing more to do: after `stop`, at the end of a fill, or because its connection is gone. */
  #onIdle(): void {
    this.#busy--;
    if (this.#busy === 0) send({ type: 'filled' });
  }
}

function send(message: FromWorker): void {
  if (process.connected) process.send?.(message);
}

const load = new LoadProcess();
process.on('message', (message: ToWorker) => {
  load.handle(message).catch((error: unknown) => send({ type: 'failed', reason: String(error) }));
});
// Without its driver a load process has no purpose.
process.on('disconnect', () => process.exit(0));

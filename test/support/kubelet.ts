/**
 * A stand-in for scheduler, kubelet and DNS. It runs each pod's command as a process in network and mount namespaces of its own, with
 * a new IPv6 address, the pod's environment and volumes, and reports what its readiness probe says. There is no image: this
 * build stands for every one. A container that has ended is not started again.
 */
import { chmodSync, mkdirSync, renameSync, writeFileSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { setTimeout as sleep } from 'node:timers/promises';
import { RunningCommand } from './command.ts';
import { API_SERVER, type Kubernetes, NAMESPACE } from './kubernetes.ts';
import type { Machine } from './private-network.ts';

interface Container {
  readonly name: string;
  readonly command?: readonly string[];
  readonly args?: readonly string[];
  readonly env?: readonly {
    readonly name: string;
    readonly value?: string;
    readonly valueFrom?: { fieldRef?: { fieldPath: string }; secretKeyRef?: { name: string; key: string } };
  }[];
  readonly volumeMounts: readonly { readonly name: string; readonly mountPath: string }[];
  readonly readinessProbe?: { readonly httpGet: { readonly path: string; readonly scheme: string } };
}

interface Volume {
  readonly name: string;
  readonly configMap?: { readonly name: string };
  readonly projected?: {
    readonly sources: readonly { secret: { name: string; optional?: true; items: { key: string; path: string }[] } }[];
  };
}

interface Pod {
  readonly metadata: { name: string; uid: string; labels: Record<string, string>; deletionTimestamp?: string };
  readonly spec: { containers: [Container]; volumes: Volume[]; subdomain?: string; serviceAccountName?: string };
}

export interface RunningPod {
  readonly pod: Pod;
  readonly address: string;
  readonly machine: Machine;
  readonly command: RunningCommand;
  isReady: boolean;
  isDeleted: boolean;
  reported: string;
}

const MACHINE = { name: 'machine', labels: { 'topology.kubernetes.io/zone': 'north' } };
const ACCOUNT = '/var/run/secrets/kubernetes.io/serviceaccount';
const SYNC_MS = 250;

export class Kubelet {
  /** By name. */
  readonly pods = new Map<string, RunningPod>();
  /** For containers that are started from now on. */
  environment: Record<string, string> = {};
  /** Called before a deleted pod is told to stop. */
  onDeleted: (name: string) => Promise<void> = async () => undefined;
  readonly #kubernetes: Kubernetes;
  readonly #running: Promise<void>;
  #started = 0;
  #isStopped = false;

  constructor(kubernetes: Kubernetes) {
    this.#kubernetes = kubernetes;
    this.#running = this.#run();
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    await this.#running;
    for (const { command } of this.pods.values()) command.killGroup();
    await Promise.all([...this.pods.values()].map(({ command }) => command.ended));
  }

  /** Brings changed Secrets into the volumes. */
  async refreshVolumes(): Promise<void> {
    for (const { pod } of this.pods.values()) await this.#writeVolumes(pod);
  }

  /** The data of a pod stay under its name. */
  folderOf(pod: string, volume: string): string {
    return `${this.#kubernetes.network.folder}/${pod}-${volume}`;
  }

  async #run(): Promise<void> {
    await this.#kubernetes.call('POST', '/api/v1/nodes', { metadata: MACHINE });
    for (; !this.#isStopped; await sleep(SYNC_MS)) {
      const { items } = await this.#kubernetes.call<{ items: Pod[] }>('GET', 'pods');
      const unsynced = (error: Error): void => {
        // The controllers change and delete pods at any time.
        if (!/"(NotFound|Conflict)"/.test(error.message)) throw error;
      };
      await Promise.all(items.map((pod) => this.#sync(pod).catch(unsynced)));
    }
  }

  async #sync(pod: Pod): Promise<void> {
    const { name, uid, deletionTimestamp } = pod.metadata;
    const running = this.pods.get(name);
    if (running === undefined && deletionTimestamp === undefined) return this.#start(pod);
    if (running !== undefined && deletionTimestamp !== undefined && !running.isDeleted) {
      running.isDeleted = true;
      await this.onDeleted(name);
      running.command.signal('SIGTERM');
    }
    if (running !== undefined) await this.#report(running);
    if (deletionTimestamp === undefined || (running !== undefined && !hasEnded(running))) return;
    this.pods.delete(name);
    await running?.machine.close();
    await this.#kubernetes.call('DELETE', `pods/${name}`, { gracePeriodSeconds: 0, preconditions: { uid } });
  }

  async #start({ metadata: { name } }: Pod): Promise<void> {
    const { network } = this.#kubernetes;
    await this.#kubernetes.call('POST', `pods/${name}/binding`, {
      metadata: { name },
      target: { kind: 'Node', name: MACHINE.name },
    });
    const pod = await this.#kubernetes.call<Pod>('GET', `pods/${name}`);
    const [container] = pod.spec.containers;
    const address = `fd00::${++this.#started}`;
    const machine = await network.add(address);
    await this.#writeVolumes(pod);
    if (pod.spec.serviceAccountName !== undefined) await this.#mountAccount(machine, pod.spec.serviceAccountName);
    const environment = await this.#environmentOf(pod);
    const args = (container.command ?? container.args ?? []).map((word) => this.#expand(word, pod, environment));
    const launcher: [string, ...string[]] = [...machine.enter, process.execPath];
    const command =
      container.command === undefined
        ? new RunningCommand(args, environment, launcher)
        : new RunningCommand(args.slice(2), environment, launcher, args[1]);
    this.pods.set(name, { pod, address, machine, command, isReady: false, isDeleted: false, reported: '' });
    const names = [...this.pods].map(([each, { pod, address }]) => [
      `${each}.${pod.spec.subdomain}.${NAMESPACE}.svc`,
      [address],
    ]);
    network.name(Object.fromEntries(names));
  }

  /** With the variables of deploy/Dockerfile. */
  async #environmentOf(pod: Pod): Promise<Record<string, string>> {
    const { name: podName, labels } = pod.metadata;
    const environment: Record<string, string> = {
      KUBERNETES_SERVICE_HOST: API_SERVER.host,
      KUBERNETES_SERVICE_PORT: String(API_SERVER.port),
      FOLKMOOT_DATA: `${this.folderOf(podName, 'data')}/node`,
      FOLKMOOT_POSTGRES: 'on',
      // These nodes run as root, while those of a real pod have an account of their own.
      FOLKMOOT_POSTGRES_USER: 'nobody',
      ...this.environment,
    };
    for (const { name, value = '', valueFrom: { fieldRef, secretKeyRef } = {} } of pod.spec.containers[0].env ?? []) {
      if (secretKeyRef) environment[name] = (await this.#secret(secretKeyRef.name))[secretKeyRef.key] ?? '';
      else if (fieldRef?.fieldPath === 'metadata.name') environment[name] = podName;
      else if (fieldRef) environment[name] = labels[fieldRef.fieldPath.split("'")[1] ?? ''] ?? '';
      else environment[name] = this.#expand(value, pod, environment);
    }
    return environment;
  }

  /** Variables, and the paths of volumes, which are not mounted. */
  #expand(word: string, pod: Pod, environment: Record<string, string>): string {
    const expanded = word.replace(/\$\((\w+)\)/g, (whole, name: string) => environment[name] ?? whole);
    return expanded.replace(/(?<=^|=)\/\w+/, (path) => {
      const mount = pod.spec.containers[0].volumeMounts.find(({ mountPath }) => mountPath === path);
      return mount === undefined ? path : this.folderOf(pod.metadata.name, mount.name);
    });
  }

  async #writeVolumes({ metadata, spec }: Pod): Promise<void> {
    for (const { name, configMap, projected } of spec.volumes) {
      const files = configMap === undefined ? {} : await this.#dataOf(`configmaps/${configMap.name}`);
      for (const { secret } of projected?.sources ?? []) {
        const data = await this.#secret(secret.name);
        for (const { key, path } of secret.items) {
          if (data[key] !== undefined) files[path] = data[key];
          else if (secret.optional !== true) throw new Error(`the Secret ${secret.name} has no key ${key}`);
        }
      }
      const folder = this.folderOf(metadata.name, name);
      mkdirSync(folder, { recursive: true });
      chmodSync(folder, 0o755);
      for (const [path, content] of Object.entries(files)) {
        writeFileSync(`${folder}/new`, content);
        renameSync(`${folder}/new`, `${folder}/${path}`);
      }
    }
  }

  async #mountAccount(machine: Machine, account: string): Promise<void> {
    const path = `serviceaccounts/${account}/token`;
    const { status } = await this.#kubernetes.call<{ status: { token: string } }>('POST', path, { spec: {} });
    const authority = await readFile(this.#kubernetes.certificateFile, 'utf8');
    await machine.shell(`mount -n -t tmpfs tmpfs /var/run && mkdir -p ${ACCOUNT} && cd ${ACCOUNT}
      printf %s '${status.token}' >token && printf %s '${authority}' >ca.crt`);
  }

  async #dataOf(path: string): Promise<Record<string, string>> {
    return (await this.#kubernetes.call<{ data: Record<string, string> }>('GET', path)).data;
  }

  async #secret(name: string): Promise<Record<string, string>> {
    const entries = Object.entries(await this.#dataOf(`secrets/${name}`));
    return Object.fromEntries(entries.map(([key, value]) => [key, Buffer.from(value, 'base64').toString()]));
  }

  async #report(running: RunningPod): Promise<void> {
    const { pod, address, command } = running;
    const [{ name, readinessProbe }] = pod.spec.containers;
    const isOver = hasEnded(running);
    const { scheme, path } = readinessProbe?.httpGet ?? {};
    const probe = () => this.#kubernetes.network.hub.run('curl', '-sfkm5', `${scheme}://[${address}]:7070${path}`);
    // Seldom while it is ready, to spare the processor.
    const isDue = !running.isReady || Math.random() < 0.2;
    if (isOver || running.isDeleted) running.isReady = false;
    else if (isDue) running.isReady = path === undefined || (await probe()).code === 0;
    const isDone = isOver && (running.isDeleted || (path === undefined && command.process.exitCode === 0));
    const phase = isDone ? 'Succeeded' : 'Running';
    const summary = `${phase} ${isOver} ${running.isReady}`;
    if (summary === running.reported) return;
    const state = isOver ? { waiting: { reason: 'CrashLoopBackOff' } } : { running: {} };
    const ready = { type: 'Ready', status: running.isReady ? 'True' : 'False', lastTransitionTime: new Date() };
    const containerStatuses = [{ name, state, ready: running.isReady, restartCount: 0, image: '', imageID: '' }];
    const status = { phase, podIP: address, podIPs: [{ ip: address }], conditions: [ready], containerStatuses };
    await this.#kubernetes.call('PATCH', `pods/${pod.metadata.name}/status`, { status });
    running.reported = summary;
  }
}

export function hasEnded({ command }: RunningPod): boolean {
  return command.process.exitCode !== null || command.process.signalCode !== null;
}

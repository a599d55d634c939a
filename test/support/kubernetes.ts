/** The control plane of Kubernetes on one machine of a private network: etcd, the API server and the controller manager. */
import { generateKeyPairSync } from 'node:crypto';
import { writeFile } from 'node:fs/promises';
import { request } from 'node:http';
import { text } from 'node:stream/consumers';
import { vi } from 'vitest';
import { output } from './deploy.ts';
import type { PrivateNetwork } from './private-network.ts';
import { works } from './probes.ts';
import type { Program } from './programs.ts';

export const hasKubernetes =
  ['kube-apiserver', 'kube-controller-manager', 'etcd'].every((program) => works(program, '--version')) &&
  works('helm', 'version');

export const NAMESPACE = 'shop';
export const API_SERVER = { host: 'fd00::ffff', port: 6443 };
/** Programs in Go that run throughout collect their garbage less often, which trades memory for processor time. */
const THRIFTY = ['env', 'GOGC=400'];

export class Kubernetes {
  readonly network: PrivateNetwork;
  readonly #folder: string;
  readonly #programs: Program[] = [];

  constructor(network: PrivateNetwork) {
    this.network = network;
    this.#folder = network.folder;
  }

  get certificateFile(): string {
    return `${this.#folder}/apiserver.crt`;
  }

  async start(): Promise<void> {
    const folder = this.#folder;
    const { privateKey } = generateKeyPairSync('rsa', { modulusLength: 2_048 });
    await writeFile(`${folder}/key`, privateKey.export({ type: 'pkcs1', format: 'pem' }));
    await writeFile(`${folder}/tokens`, 'test,tester,1,system:masters\n');
    const cluster = { server: `https://localhost:${API_SERVER.port}`, 'certificate-authority': this.certificateFile };
    const configuration = {
      clusters: [{ name: 'test', cluster }],
      users: [{ name: 'test', user: { token: 'test' } }],
      contexts: [{ name: 'test', context: { cluster: 'test', user: 'test', namespace: NAMESPACE } }],
      'current-context': 'test',
    };
    await writeFile(`${folder}/config`, JSON.stringify(configuration), { mode: 0o600 });
    this.spawn(
      ...THRIFTY,
      'etcd',
      `--data-dir=${folder}/etcd`,
      '--listen-client-urls=http://127.0.0.1:2379',
      '--advertise-client-urls=http://127.0.0.1:2379',
    );
    this.spawn(
      ...THRIFTY,
      'kube-apiserver',
      '--etcd-servers=http://127.0.0.1:2379',
      '--bind-address=::',
      `--advertise-address=${API_SERVER.host}`,
      `--secure-port=${API_SERVER.port}`,
      '--service-cluster-ip-range=fd01::/112',
      '--endpoint-reconciler-type=none',
      '--feature-gates=PodTopologyLabelsAdmission=true',
      '--disable-admission-plugins=ServiceAccount,StorageObjectInUseProtection',
      '--authorization-mode=RBAC',
      `--cert-dir=${folder}`,
      `--token-auth-file=${folder}/tokens`,
      '--service-account-issuer=test',
      `--service-account-key-file=${folder}/key`,
      `--service-account-signing-key-file=${folder}/key`,
    );
    const isReady = async (): Promise<boolean> => {
      const ended = this.#programs.find(({ process }) => process.exitCode !== null);
      if (ended !== undefined) throw new Error(ended.stderr.slice(-2_000));
      return (await this.network.hub.run(...this.#client('kubectl'), 'get', '--raw=/readyz')).code === 0;
    };
    await vi.waitUntil(isReady, { timeout: 180_000, interval: 1_000 });
    const controllers = '--controllers=statefulset,disruption,job,garbagecollector';
    this.spawn(
      ...THRIFTY,
      ...this.#client('kube-controller-manager'),
      controllers,
      '--leader-elect=false',
      '--secure-port=0',
    );
    await this.spawn(...this.#client('kubectl'), 'proxy', `--unix-socket=${folder}/api`).printed(/Starting to serve/);
    await this.kubectl('create', 'namespace', NAMESPACE);
  }

  async stop(): Promise<void> {
    for (const program of this.#programs) program.process.kill('SIGKILL');
    await Promise.all(this.#programs.map(({ ended }) => ended));
  }

  /** It ends with the control plane at the latest. */
  spawn(...command: string[]): Program {
    const program = this.network.hub.spawn(...command);
    this.#programs.push(program);
    return program;
  }

  kubectl(...args: string[]): Promise<string> {
    return output(...this.network.hub.enter, ...this.#client('kubectl'), ...args);
  }

  helm(...args: string[]): Promise<string> {
    return output(...this.network.hub.enter, ...this.#client('helm'), ...args);
  }

  startHelm(...args: string[]): Program {
    return this.spawn(...this.#client('helm'), ...args);
  }

  /** `path` is within the namespace unless it begins with a slash. Rejects with the server's refusal. */
  call<Result>(method: string, path: string, body?: object): Promise<Result> {
    const payload = body === undefined ? '' : JSON.stringify(body);
    const options = {
      socketPath: `${this.#folder}/api`,
      method,
      path: path.startsWith('/') ? path : `/api/v1/namespaces/${NAMESPACE}/${path}`,
      headers: {
        'Content-Type': method === 'PATCH' ? 'application/merge-patch+json' : 'application/json',
        'Content-Length': Buffer.byteLength(payload),
      },
    };
    return new Promise((resolve, reject) => {
      const outgoing = request(options, async (incoming) => {
        const answer = await text(incoming).catch(String);
        if ((incoming.statusCode ?? 500) < 300) resolve(JSON.parse(answer));
        else reject(new Error(`${method} ${path}: ${answer}`));
      });
      outgoing.on('error', reject).end(payload);
    });
  }

  #client(program: string): [string, string] {
    return [program, `--kubeconfig=${this.#folder}/config`];
  }
}

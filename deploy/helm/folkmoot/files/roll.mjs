/**
 * Restarts the outdated pods of a StatefulSet of nodes: `node roll.mjs NAMESPACE NAME`. It is part of the chart and not of the
 * image, so that it also rolls back to an earlier release. It keeps no state, and may be ended at any time.
 *
 * 1. A pod whose node does not run is replaced at once: that costs nothing, and may be the repair.
 * 2. Any other goes only while all others are sound, and by an eviction, so that the disruption budget also counts a drain of
 *    a machine at the same moment. A pod that is not sound is therefore the first to go.
 *
 * @typedef {{ name: string, uid: string, resourceVersion: string, labels: Record<string, string>, deletionTimestamp?: string }} Metadata
 * @typedef {{ podIP?: string, conditions?: { type: string, status: string, lastTransitionTime: string }[], containerStatuses?: { name: string, state: { running?: object } }[] }} PodStatus
 * @typedef {{ metadata: Metadata, spec: { containers: { name: string, readinessProbe?: { httpGet: { scheme: string } } }[] }, status: PodStatus }} Pod
 * @typedef {{ metadata: { generation: number }, spec: { replicas: number, minReadySeconds?: number }, status: { observedGeneration?: number, updateRevision: string } }} StatefulSet
 * @typedef {{ status: number, text: string }} Reply
 */
import { readFileSync } from 'node:fs';
import { request as plainRequest } from 'node:http';
import { request as secureRequest } from 'node:https';
import { text } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';

const ACCOUNT = '/var/run/secrets/kubernetes.io/serviceaccount';
const CONTAINER = 'folkmoot';
const ADMIN_PORT = 7070;
const POLL_MS = 500;
const TIMEOUT_MS = 5_000;

const [namespace, name] = process.argv.slice(2);
const PODS = `/api/v1/namespaces/${namespace}/pods`;
let hasRestarted = false;

for (let said = ''; ; await sleep(POLL_MS)) {
  const news = await step().catch((error) => `waiting: ${error.message}`);
  if (news === null) break;
  if (news !== said) process.stdout.write(`${news}\n`);
  said = news;
}
process.stdout.write('all pods are up to date\n');

/** @returns {Promise<string | null>} What was done or is waited for; null when nothing is left to do. */
async function step() {
  /** @type {StatefulSet | null} */
  const set = await read(`/apis/apps/v1/namespaces/${namespace}/statefulsets/${name}`);
  if (set === null) return null;
  if (set.status.observedGeneration !== set.metadata.generation) return 'waiting: Kubernetes has not seen the change';
  const names = Array.from({ length: set.spec.replicas }, (_, ordinal) => `${name}-${ordinal}`);
  /** @type {(Pod | null)[]} */
  const pods = await Promise.all(names.map((each) => read(`${PODS}/${each}`)));
  const outdated = pods
    .filter((pod) => pod !== null)
    .filter(({ metadata }) => metadata.labels['controller-revision-hash'] !== set.status.updateRevision);
  if (outdated.length === 0 && !hasRestarted) return null;

  const staying = outdated.filter(({ metadata }) => metadata.deletionTimestamp === undefined);
  const stopped = staying.find((pod) => !isRunning(pod));
  if (stopped !== undefined) return restart(stopped);

  const problems = await Promise.all(pods.map((pod) => problemOf(pod, set.spec.minReadySeconds ?? 0)));
  const unsound = names.filter((_, at) => problems[at] !== '');
  if (outdated.length === 0 && unsound.length === 0) return null;
  const next = staying.findLast(({ metadata }) => unsound.every((each) => each === metadata.name));
  if (next !== undefined) return restart(next);
  return `waiting: ${names.flatMap((each, at) => (problems[at] === '' ? [] : [`${each} ${problems[at]}`])).join('; ')}`;
}

/** @param {Pod} pod */
async function restart(pod) {
  const { name, uid, resourceVersion } = pod.metadata;
  // Not if it has changed since it was judged.
  const deleteOptions = { preconditions: { uid, resourceVersion } };
  const eviction = { apiVersion: 'policy/v1', kind: 'Eviction', metadata: { name }, deleteOptions };
  const reply = isRunning(pod)
    ? await askKubernetes('POST', `${PODS}/${name}/eviction`, eviction)
    : await askKubernetes('DELETE', `${PODS}/${name}`, deleteOptions);
  if (reply.status >= 300) throw refusal(reply);
  hasRestarted = true;
  return `restarting ${name}`;
}

/** Without word of its container it may run. @param {Pod} pod */
function isRunning({ status }) {
  const container = status.containerStatuses?.find(({ name }) => name === CONTAINER);
  return container === undefined ? status.podIP !== undefined : container.state.running !== undefined;
}

/**
 * @param {Pod | null} pod
 * @param {number} minReady_s
 * @returns {Promise<string>} Empty when it is sound.
 */
async function problemOf(pod, minReady_s) {
  if (pod === null || pod.metadata.deletionTimestamp !== undefined) return 'is being replaced';
  if (!isRunning(pod)) return 'does not run';
  const probe = pod.spec.containers.find(({ name }) => name === CONTAINER)?.readinessProbe;
  const request = probe?.httpGet.scheme === 'HTTPS' ? secureRequest : plainRequest;
  // As in the kubelet's probes, the certificate is not checked: nothing secret is sent, and it is not for this address.
  const options = { host: pod.status.podIP, port: ADMIN_PORT, path: '/readyz/replicas', rejectUnauthorized: false };
  const reply = await exchange(request, options).catch(() => null);
  if (reply === null) return 'does not answer';
  if (reply.status !== 200) return `is not sound (${JSON.parse(reply.text).reasons?.join(', ') ?? reply.status})`;
  const ready = pod.status.conditions?.find(({ type, status }) => type === 'Ready' && status === 'True');
  if (ready === undefined) return 'is not ready';
  return Date.now() - Date.parse(ready.lastTransitionTime) < minReady_s * 1_000 ? 'has only just become ready' : '';
}

/** Null when there is no such object. @param {string} path */
async function read(path) {
  const reply = await askKubernetes('GET', path);
  if (reply.status === 404) return null;
  if (reply.status !== 200) throw refusal(reply);
  return JSON.parse(reply.text);
}

/** @param {Reply} reply */
function refusal({ status, text }) {
  return new Error(`Kubernetes answers ${status}: ${text.startsWith('{') ? JSON.parse(text).message : text}`);
}

/**
 * @param {string} method
 * @param {string} path
 * @param {object} [body]
 */
function askKubernetes(method, path, body) {
  const { KUBERNETES_SERVICE_HOST: host, KUBERNETES_SERVICE_PORT: port } = process.env;
  const payload = body === undefined ? '' : JSON.stringify(body);
  const headers = {
    // Read each time, since the kubelet renews it.
    Authorization: `Bearer ${readFileSync(`${ACCOUNT}/token`, 'utf8')}`,
    'Content-Type': 'application/json',
    'Content-Length': Buffer.byteLength(payload),
    Host: 'kubernetes.default.svc',
  };
  return exchange(secureRequest, { host, port, method, path, headers, ca: readFileSync(`${ACCOUNT}/ca.crt`) }, payload);
}

/**
 * @param {typeof secureRequest} request
 * @param {import('node:https').RequestOptions} options
 * @returns {Promise<Reply>}
 */
function exchange(request, options, payload = '') {
  return new Promise((resolve, reject) => {
    const outgoing = request({ ...options, agent: false, signal: AbortSignal.timeout(TIMEOUT_MS) }, (incoming) =>
      text(incoming).then((text) => resolve({ status: incoming.statusCode ?? 0, text }), reject),
    );
    outgoing.on('error', reject).end(payload);
  });
}

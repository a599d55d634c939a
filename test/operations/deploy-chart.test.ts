/** The chart under a real API server and controller manager, with IPv6 alone. Its pods are real nodes, run by a stand-in for the kubelet. */

import { mkdirSync, readdirSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { folkmoot } from '../support/command.ts';
import { DEADLINE_MS } from '../support/deadline.ts';
import { ALL_VALUES, CHART, output } from '../support/deploy.ts';
import { hasEnded, Kubelet, type RunningPod } from '../support/kubelet.ts';
import { hasKubernetes, Kubernetes, NAMESPACE } from '../support/kubernetes.ts';
import { hasNamespaces, PrivateNetwork } from '../support/private-network.ts';
import { GATEWAY_POSTGRES_BIN, hasOpenssl, hasPostgres } from '../support/probes.ts';
import { needs } from '../support/programs.ts';

const hasTools = hasKubernetes && hasNamespaces && hasPostgres && hasOpenssl();
/** Many looks start curl or psql. */
const POLL = { timeout: DEADLINE_MS, interval: 500 };
const PODS = ['db-0', 'db-1', 'db-2'];
const DOMAIN = `db-nodes.${NAMESPACE}.svc`;
const SERVICE = `db.${NAMESPACE}.svc`;
const IMAGE = '--set=image.repository=example.test/folkmoot';
const STANDBYS = "SELECT count(*) FROM pg_stat_replication WHERE state = 'streaming'";
const TLS = '--set=tlsSecret=db-tls';
const VALUES = [IMAGE, TLS, '--set=ipv6=true,minReadySeconds=0,options.tablets=3'];

describe.skipIf(!hasTools)(`the chart${needs(hasTools, 'root, Kubernetes, helm, OpenSSL and PostgreSQL')}`, () => {
  let network: PrivateNetwork;
  let kubernetes: Kubernetes;
  let kubelet: Kubelet;
  let certificates = '';
  let password = '';
  /** The pods that were deleted, each with what was wrong with the others at that moment. */
  const restarts: string[] = [];

  const podOf = (name: string): RunningPod => kubelet.pods.get(name) as RunningPod;
  const readyPods = () => PODS.filter((name) => kubelet.pods.get(name)?.isReady);
  const untilAllAreReady = () => expect.poll(readyPods, POLL).toEqual(PODS);
  const jobLog = () => [...kubelet.pods].find(([name]) => name.startsWith('db-roll'))?.[1].command.stdout ?? '';
  const secrets = () => kubernetes.kubectl('get', 'secret', 'db', '--output=jsonpath={.data}');

  /** As a client that checks the certificate for `host`. */
  function get(pod: string, path: string, host = `${pod}.${DOMAIN}`) {
    const target = ['--connect-to', `::[${podOf(pod).address}]:`, `https://${host}:7070${path}`];
    return network.hub.run('curl', '-sSf', '--cacert', `${certificates}/ca.crt`, ...target);
  }

  function sql(pod: string, statement: string): Promise<string> {
    const server = `host=${pod}.${DOMAIN} user=admin password=${password} dbname=postgres`;
    return network.hub.shell(
      `psql '${server} sslmode=verify-full sslrootcert=${certificates}/ca.crt' -Atqc "${statement}"`,
    );
  }

  async function putCertificate(certificate: string, key: string): Promise<void> {
    const files = [`ca.crt=${certificates}/ca.crt`, `tls.crt=${certificate}`, `tls.key=${key}`];
    await kubernetes.kubectl('delete', 'secret', 'db-tls', '--ignore-not-found');
    const from = files.map((file) => `--from-file=${file}`);
    await kubernetes.kubectl('create', 'secret', 'generic', 'db-tls', '--type=kubernetes.io/tls', ...from);
  }

  /** By the processes and by PostgreSQL itself, not by the probes that are tested. */
  async function noteRestart(name: string): Promise<void> {
    if (!PODS.includes(name)) return;
    const others = PODS.filter((other) => other !== name);
    const down = others.filter((other) => !kubelet.pods.has(other) || podOf(other).isDeleted || hasEnded(podOf(other)));
    if (down.length > 0) return void restarts.push(`${name} while ${down.join()} is down`);
    const streaming = await sql(others[0] ?? '', STANDBYS);
    const expected = hasEnded(podOf(name)) ? 1 : 2;
    restarts.push(Number(streaming) >= expected ? name : `${name} while a standby is missing`);
  }

  beforeAll(async () => {
    network = await PrivateNetwork.start();
    kubernetes = new Kubernetes(network);
    certificates = `${network.folder}/certs`;
    const made = folkmoot('cert', `--dir=${certificates}`, '--hosts=db', `--alt-names=*.${DOMAIN},${SERVICE}`);
    await Promise.all([kubernetes.start(), made]);
    kubelet = new Kubelet(kubernetes);
  });

  afterAll(async () => {
    try {
      await kubelet?.stop();
    } finally {
      await kubernetes.stop();
      await network.close();
    }
  });

  test('is valid and restricted', async () => {
    await kubernetes.kubectl('label', 'namespace', NAMESPACE, 'pod-security.kubernetes.io/warn=restricted');
    for (const values of [[IMAGE], ALL_VALUES]) {
      const file = `${network.folder}/objects.yaml`;
      writeFileSync(file, await output('helm', 'template', 'db', CHART, `--namespace=${NAMESPACE}`, ...values));
      const strictly = ['--dry-run=server', '--validate=strict', '--warnings-as-errors'];
      await kubernetes.kubectl('apply', ...strictly, `--filename=${file}`);
    }
  });

  test('forms a cluster with a Secret as cert-manager writes it, and takes a new key and certificate of `folkmoot cert`', async () => {
    // cert-manager's default is an RSA key in PKCS #1.
    await network.hub.shell(`cd ${certificates} && openssl genrsa -traditional -out tls.key 2048
      openssl req -x509 -key tls.key -CA ca.crt -CAkey ca.key -subj /OU=folkmoot-node -out tls.crt \
        -addext 'subjectAltName=DNS:*.${DOMAIN}' -addext extendedKeyUsage=serverAuth,clientAuth -addext basicConstraints=CA:FALSE`);
    await putCertificate(`${certificates}/tls.crt`, `${certificates}/tls.key`);
    await kubernetes.helm('install', 'db', CHART, ...VALUES);
    await untilAllAreReady();
    password = Buffer.from(JSON.parse(await secrets())['superuser-password'], 'base64').toString();
    await sql('db-0', 'CREATE TABLE notes AS SELECT 42');
    await expect.poll(() => sql('db-0', STANDBYS), POLL).toBe('2\n');
    for (const pod of PODS) await expect.poll(() => get(pod, '/readyz/replicas'), POLL).toMatchObject({ code: 0 });
    const status = await get('db-1', '/api/status', `admin:${password}@db-1.${DOMAIN}`);
    expect(JSON.parse(status.stdout).nodes).toMatchObject(PODS.map(() => ({ zone: 'north', alive: true })));

    expect((await get('db-0', '/healthz', SERVICE)).stderr).toContain('no alternative certificate subject name');
    await putCertificate(`${certificates}/db/node.crt`, `${certificates}/db/node.key`);
    await kubelet.refreshVolumes();
    for (const pod of PODS) await expect.poll(() => get(pod, '/healthz', SERVICE), POLL).toMatchObject({ code: 0 });
  });

  test('replaces a pod that is down first, and no other before its standby follows', async () => {
    kubelet.onDeleted = noteRestart;
    const hold = `${network.folder}/hold`;
    writeFileSync(hold, '');
    kubelet.environment = { FOLKMOOT_POSTGRES_BIN: postgresThatWaits(`${network.folder}/postgres`, hold) };
    podOf('db-0').command.signal('SIGTERM');
    await podOf('db-0').command.ended;

    const upgrade = kubernetes.startHelm('upgrade', 'db', CHART, ...VALUES, '--set=image.tag=next');
    await expect.poll(() => restarts.slice(0, 1), POLL).not.toEqual([]);
    expect(restarts).toEqual(['db-0']);
    await expect.poll(jobLog, POLL).toContain('waiting: db-0 is not sound (PostgreSQL on this node does not follow');
    await expect.poll(() => get('db-0', '/readyz/node'), POLL).toMatchObject({ code: 0 });
    const probe = podOf('db-0').pod.spec.containers[0].readinessProbe?.httpGet.path ?? '';
    expect((await get('db-0', probe)).stderr).toContain('503');
    expect(restarts).toEqual(['db-0']);

    rmSync(hold);
    expect(await upgrade.ended).toMatchObject({ code: 0 });
    expect(restarts.splice(0)).toEqual(['db-0', 'db-2', 'db-1']);
    expect(readyPods()).toEqual(PODS);
  });

  test('stops at the first pod that an upgrade breaks, and a rollback repairs it', async () => {
    const mistake = '--set=image.tag=next,options.tick-ms=soon';
    const upgrade = kubernetes.startHelm('upgrade', 'db', CHART, ...VALUES, mistake);
    await expect.poll(jobLog, POLL).toContain('waiting: db-2 does not run');
    await expect.poll(() => kubelet.pods.get('db-2')?.command.stderr, POLL).toContain('FOLKMOOT_TICK_MS');
    upgrade.process.kill('SIGTERM');
    await upgrade.ended;
    await kubernetes.helm('rollback', 'db');
    await untilAllAreReady();
    expect(restarts.splice(0)).toEqual(['db-2', 'db-2']);
    expect(await sql('db-2', 'TABLE notes')).toBe('42\n');
  });

  test('keeps its secrets when it is installed again', async () => {
    await kubelet.stop();
    const first = await secrets();
    await kubernetes.helm('uninstall', 'db');
    await kubernetes.helm('install', 'db', CHART, IMAGE);
    expect(await secrets()).toBe(first);
  });
});

/** Programs of PostgreSQL whose server does not begin while the file `hold` exists. */
function postgresThatWaits(folder: string, hold: string): string {
  mkdirSync(`${folder}/bin`, { recursive: true });
  symlinkSync(`${GATEWAY_POSTGRES_BIN}/../lib`, `${folder}/lib`);
  for (const name of readdirSync(GATEWAY_POSTGRES_BIN).filter((each) => each !== 'postgres'))
    symlinkSync(`${GATEWAY_POSTGRES_BIN}/${name}`, `${folder}/bin/${name}`);
  const script = `#!/bin/sh
    while [ "$1" != --version ] && [ -e ${hold} ]; do sleep 0.1; done
    exec ${GATEWAY_POSTGRES_BIN}/postgres "$@"`;
  writeFileSync(`${folder}/bin/postgres`, script, { mode: 0o755 });
  return `${folder}/bin`;
}

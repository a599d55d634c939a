/** The files of deploy/, and the tools that read them. */
import { fileURLToPath } from 'node:url';
import { expect } from 'vitest';
import { run } from './programs.ts';

export const DEPLOY = fileURLToPath(new URL('../../deploy', import.meta.url));
export const CHART = `${DEPLOY}/helm/folkmoot`;
export const UNIT = `${DEPLOY}/systemd/folkmoot.service`;
export const PASSWORD = 'only-for-this-test';

/** Values that reach the branches of the chart which its defaults do not. */
export const ALL_VALUES = [
  '--set=image.repository=example.test/folkmoot,image.pullSecrets={registry},replicas=5,processes=3,postgres=false,ipv6=true',
  '--set=existingSecret=mine,tlsSecret=tls,clientCaSecret=clients,environmentSecret=keys,storage.className=fast,onePodPerMachine=false,external.domain=db.example.test',
  '--set=s3.webIdentityAudience=sts,s3.standbyCredentialsSecret=other,serviceAccountName=db',
  '--set-json=options={"standby-of":"s3://backups/east","backup-to":"s3://backups/shop","seal-every-ms":3600000},networkPolicy.adminFrom=[{"namespaceSelector":{}}]',
];

/** What a program prints; it has to succeed. */
export async function output(program: string, ...args: readonly string[]): Promise<string> {
  const { code, stdout, stderr } = await run(program, args);
  expect(code, `${program} ${args.join(' ')}\n${stdout.slice(-2_000)}\n${stderr.slice(-2_000)}`).toBe(0);
  return stdout;
}

interface Service {
  readonly environment: Record<string, string>;
  readonly ports: readonly { readonly host_ip: string; readonly published: string; readonly target: number }[];
}

/** The services of the Compose file, as Compose reads it. */
export async function composeServices(): Promise<Service[]> {
  const secrets = [`FOLKMOOT_SUPERUSER_PASSWORD=${PASSWORD}`, `FOLKMOOT_PEER_SECRET=${'s'.repeat(32)}`];
  const text = await output(
    'env',
    ...secrets,
    'docker-compose',
    `--file=${DEPLOY}/compose.yaml`,
    'config',
    '--format=json',
  );
  return Object.values((JSON.parse(text) as { services: Record<string, Service> }).services);
}

export async function composeEnvironments(): Promise<Record<string, string>[]> {
  return (await composeServices()).map(({ environment }) => environment);
}

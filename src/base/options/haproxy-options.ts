/** Options of `folkmoot haproxy`. */
import { PORTS } from '../ports.ts';
import type { OptionSpec } from './option-spec.ts';

const OF_HAPROXY = { group: 'Command', commands: ['haproxy'], reloadable: false, flagOnly: true } as const;

function boundPort({ option, default: port }: (typeof PORTS)[keyof typeof PORTS]) {
  return {
    ...OF_HAPROXY,
    type: 'integer',
    default: port,
    min: 0,
    max: 65_535,
    placeholder: 'PORT',
    description: `The port of HAProxy that leads to the --${option} of the nodes. 0 leaves it out.`,
  } as const satisfies OptionSpec;
}

export const HAPROXY_OPTIONS = {
  bind: {
    ...OF_HAPROXY,
    type: 'string',
    default: '127.0.0.1',
    placeholder: 'HOST',
    description: "The address at which HAProxy listens. The default is for an HAProxy on the application's machine.",
  },
  'bind-redis-single-port': boundPort(PORTS.redisSingle),
  'bind-postgres-port': boundPort(PORTS.postgres),
  'bind-postgres-read-port': boundPort(PORTS.postgresRead),
  'proxy-protocol': {
    ...OF_HAPROXY,
    type: 'boolean',
    default: false,
    placeholder: '',
    description:
      "Tell the nodes the address of each client. This is only for an HAProxy on a machine of its own, which the nodes' --proxy-networks names. It needs --bind.",
  },
  'check-timeout-ms': {
    ...OF_HAPROXY,
    type: 'integer',
    default: 600,
    min: 100,
    max: 60_000,
    placeholder: 'MS',
    description:
      'How long HAProxy waits for the answer to a health check. After three failed checks in a row, it ends the sessions of that node.',
  },
} as const satisfies Record<string, OptionSpec>;

/** What clients are told in place of the address and the ports that a node listens on. */
import { allPorts, type PortOption } from '../ports.ts';
import { type OptionSpec, START } from './option-spec.ts';

function announcedPort(option: PortOption) {
  return {
    group: 'Ports',
    type: 'integer',
    default: 0,
    min: 0,
    max: 65_535,
    placeholder: 'PORT',
    description: `Advertised --${option}, behind a port mapping. 0: the same.`,
    commands: START,
    reloadable: false,
  } as const satisfies OptionSpec;
}

const ANNOUNCED_PORTS = Object.fromEntries(
  allPorts.filter(([name]) => name !== 'peer').map(([, { option }]) => [`announce-${option}`, announcedPort(option)]),
) as Record<`announce-${Exclude<PortOption, 'peer-port'>}`, ReturnType<typeof announcedPort>>;

export const ANNOUNCE_OPTIONS = {
  announce: {
    group: 'Node',
    type: 'string',
    default: undefined,
    placeholder: 'HOST',
    description:
      'Address advertised to clients, for NAT, containers and port mappings. Nodes use it too if --listen is 0.0.0.0 or ::, or --announce-peer-port is set. Default: --listen.',
    commands: START,
    reloadable: false,
  },
  ...ANNOUNCED_PORTS,
  'announce-peer-port': {
    ...announcedPort('peer-port'),
    description: 'Advertised --peer-port (TCP and UDP) at --announce; use it in --join too. 0: no mapping.',
  },
} as const satisfies Record<string, OptionSpec>;

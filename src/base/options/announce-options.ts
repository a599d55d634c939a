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
    description: `The port at which clients reach --${option} through a port mapping. 0 means that there is no mapping.`,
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
      'The address advertised to clients, for use behind NAT, in containers and with port mappings. Other nodes use it too if --listen is 0.0.0.0 or ::, or if --announce-peer-port is set. The default is --listen.',
    commands: START,
    reloadable: false,
  },
  ...ANNOUNCED_PORTS,
  'announce-peer-port': {
    ...announcedPort('peer-port'),
    description:
      'The port (TCP and UDP) at which other nodes reach --peer-port through a port mapping on the --announce address. Use this port in --join too. 0 means that there is no mapping.',
  },
} as const satisfies Record<string, OptionSpec>;

/** What clients are told in place of the address and the ports that a node listens on. */
import { type PortOption, portList } from '../ports.ts';
import { type OptionSpec, START } from './option-spec.ts';

function announcedPort(option: PortOption) {
  return {
    group: 'Ports',
    type: 'integer',
    default: 0,
    min: 0,
    max: 65_535,
    placeholder: 'PORT',
    description: `The port at which clients reach --${option}, where a port mapping changes it. 0: the same.`,
    commands: START,
    reloadable: false,
  } as const satisfies OptionSpec;
}

const ANNOUNCED_PORTS = Object.fromEntries(
  portList.filter(([name]) => name !== 'peer').map(([, { option }]) => [`announce-${option}`, announcedPort(option)]),
) as Record<`announce-${Exclude<PortOption, 'peer-port'>}`, ReturnType<typeof announcedPort>>;

export const ANNOUNCE_OPTIONS = {
  announce: {
    group: 'Node',
    type: 'string',
    default: undefined,
    placeholder: 'HOST',
    description:
      'The address that clients are told, where they cannot reach --listen: in front of a container network or a port mapping. The nodes go on using --listen among themselves, unless that is 0.0.0.0 or ::, or --announce-peer-port is given. Left out: --listen.',
    commands: START,
    reloadable: false,
  },
  ...ANNOUNCED_PORTS,
  'announce-peer-port': {
    ...announcedPort('peer-port'),
    description:
      'Other nodes reach --peer-port at --announce and this port, by TCP and UDP; --join names the same. 0: no mapping.',
  },
} as const satisfies Record<string, OptionSpec>;

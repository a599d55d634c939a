/** Ports. */
import { allPorts, type PortOption } from '../ports.ts';
import { CLIENT, type CommandName, LOCAL, type OptionSpec } from './option-spec.ts';

export interface PortOptionSpec {
  readonly group: 'Ports';
  readonly type: 'integer';
  readonly default: number;
  readonly min: number;
  readonly max: number;
  readonly placeholder: string;
  readonly description: string;
  readonly commands: readonly CommandName[];
  readonly reloadable: boolean;
}

export const PORT_OPTIONS = Object.fromEntries(
  allPorts.map(([name, { option, default: port, description }]) => [
    option,
    {
      group: 'Ports',
      type: 'integer',
      default: port,
      min: Math.min(1, port),
      max: 65_535,
      placeholder: 'PORT',
      description,
      commands: name === 'admin' ? [...LOCAL, ...CLIENT] : LOCAL,
      reloadable: false,
    } satisfies OptionSpec,
  ]),
) as Record<PortOption, PortOptionSpec>;

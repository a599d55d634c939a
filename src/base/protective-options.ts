/**
 * Options whose absence turns a protection off. An empty variable, as a failed look-up of a secret leaves it, or a misspelt one
 * would do that unnoticed, so for these options both are errors. For the others an empty variable counts as not set.
 */
import { distance as editDistance } from 'fastest-levenshtein';
import { FolkmootError } from './errors.ts';
import type { CommandName } from './options/option-spec.ts';
import { environmentName, OPTIONS, type OptionName } from './options.ts';

interface Protection {
  /** Any of them provides it. */
  readonly options: readonly OptionName[];
  /** What would happen without it. */
  readonly loss: string;
}

const PROTECTIONS: readonly Protection[] = [
  { options: ['passphrase', 'passphrase-file'], loss: 'a new backup target would not be encrypted' },
  { options: ['s3-encryption'], loss: 'the bucket would not be asked to encrypt' },
  { options: ['s3-kms-key'], loss: 'the bucket would not encrypt with that key' },
  { options: ['standby-s3-encryption'], loss: 'the followed bucket would not be asked for that encryption' },
  { options: ['standby-s3-kms-key'], loss: 'the followed bucket would not encrypt with that key' },
  { options: ['tls-dir'], loss: 'the node would run without TLS' },
  { options: ['tls'], loss: 'the nodes would run without TLS' },
  { options: ['ca'], loss: 'a password could be sent without TLS' },
  { options: ['auth'], loss: 'a new cluster could be formed without logins' },
  { options: ['superuser'], loss: 'a new cluster could be formed without logins' },
  { options: ['admin-trust'], loss: 'the admin port could trust more local accounts than intended' },
  { options: ['audit-log'], loss: 'no audit log would be written' },
  { options: ['backup-to'], loss: 'no backups would be made' },
  { options: ['standby-of'], loss: 'a new cluster would take writes instead of being a standby' },
  { options: ['standby-delay-ms'], loss: 'a standby would follow without its delay' },
  { options: ['hold-cluster-version'], loss: 'the cluster version could be raised, with no way back' },
  { options: ['data'], loss: 'the data would not be kept in the intended directory' },
  { options: ['config'], loss: 'none of the options in the config file would apply' },
];

export const PROTECTIVE_OPTIONS: readonly OptionName[] = PROTECTIONS.flatMap(({ options }) => options);

/** Shorter names, such as `ca` and `data`, resemble too many variables that are no misspelling. */
const DISTINCT_NAME_CHARS_MIN = 7;

interface Variables {
  /** Those that are set to nothing. */
  readonly empty: readonly string[];
  /** Those that name no option of any command. */
  readonly unknown: readonly string[];
}

/** Throws if `command` would lack a protection that one of these variables was meant to give. */
export function refuseLostProtection(command: CommandName, given: ReadonlySet<OptionName>, variables: Variables): void {
  for (const { options, loss } of PROTECTIONS) {
    if (options.some((name) => given.has(name))) continue;
    for (const name of options) {
      const commands: readonly CommandName[] = OPTIONS[name].commands;
      if (!commands.includes(command)) continue;
      const variable = environmentName(name);
      if (variables.empty.includes(variable)) {
        const cure = 'Give it a value. To do without, unset the variable.';
        throw new FolkmootError('OPTION_INVALID', `environment variable ${variable} is empty, so ${loss}`, cure);
      }
      const misspelt = variables.unknown.find((unknown) => resembles(unknown.toUpperCase(), name));
      if (misspelt !== undefined) {
        throw new FolkmootError(
          'OPTION_UNKNOWN',
          `environment variable ${misspelt} is not an option, but looks like ${variable}, without which ${loss}`,
          `Rename it to ${variable}, or unset it.`,
        );
      }
    }
  }
}

function resembles(unknown: string, name: OptionName): boolean {
  const [variable, prefix] = [environmentName(name), environmentName('')];
  if (name.length < DISTINCT_NAME_CHARS_MIN) return unknown === variable;
  return (
    (unknown.startsWith(prefix) && unknown.includes(variable.slice(prefix.length))) ||
    editDistance(unknown, variable) <= 2
  );
}

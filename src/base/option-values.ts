/**
 * From what the user said (flags, environment, config file) to checked values. The first of these that names an option
 * wins. Every complaint names where the bad value came from. Pure: reading the file is `node/config-file.ts`.
 */
import { distance as editDistance } from 'fastest-levenshtein';
import { canonicalHost } from './address.ts';
import { FolkmootError } from './errors.ts';
import { type CommandName, type OptionSpec, runsNodes } from './options/option-spec.ts';
import {
  defaultOf,
  environmentName,
  namesOf,
  OPTIONS,
  type OptionName,
  type OptionValues,
  optionList,
  optionsOf,
} from './options.ts';
import { allPorts } from './ports.ts';
import { mappedPortsOf, OWN_PORTS, ownPortsOf, PROCESSES_MAX } from './process-ports.ts';
import { refuseLostProtection } from './protective-options.ts';

/** No error shows their values. */
const SECRET_OPTION = /(password|passphrase|secret|secret-key|token)$/;

/** An empty node uses half of this. */
const MEMORY_BYTES_MIN = 256 * 1_024 * 1_024;

export interface OptionSources {
  /** By option name. */
  readonly flags: Readonly<Record<string, unknown>>;
  readonly environment: Readonly<Record<string, string | undefined>>;
  /** The config file's contents, parsed. */
  readonly file?: { readonly path: string; readonly values: unknown } | undefined;
  /** Whether there is something under a path. */
  readonly exists?: ((path: string) => boolean) | undefined;
}

export interface ResolvedOptions {
  readonly values: OptionValues;
  /** Options whose value was given and is not merely the default. */
  readonly given: ReadonlySet<OptionName>;
  /** Things to tell the operator that do not stop the start. */
  readonly warnings: readonly string[];
}

interface RawValue {
  readonly raw: unknown;
  /** How the user wrote it. */
  readonly source: string;
}

/** Throws a `FolkmootError` (OPTION_INVALID, OPTION_UNKNOWN, CONFIG_FILE) that names the value's source. */
export function resolveOptions(command: CommandName, sources: OptionSources): ResolvedOptions {
  const values: Record<string, unknown> = {};
  for (const [name, spec] of optionList) values[name] = defaultOf(command, spec);
  const given = new Set<OptionName>();
  const fileValues = checkedFile(command, sources.file);
  for (const [name, spec] of optionsOf(command)) {
    const found = findRaw(name, spec, sources, fileValues);
    if (found === undefined) continue;
    const own = { ...spec, default: defaultOf(command, spec) } as OptionSpec;
    values[name] = checkedValue(name, own, found, sources);
    given.add(name);
  }
  const resolved = values as unknown as OptionValues;
  const unknown = unknownVariables(sources.environment);
  // A node's config file may yet give what a variable does not.
  const isFileUnread = runsNodes(command) && given.has('config') && sources.file === undefined;
  if (!isFileUnread) {
    const empty = Object.keys(sources.environment).filter((variable) => sources.environment[variable] === '');
    refuseLostProtection(command, given, { empty, unknown });
  }
  checkTogether(command, resolved);
  return { values: resolved, given, warnings: warningsAbout(unknown, command) };
}

/** These options of `start`, as the file alone sets them. Its other entries are not checked: they may be those of another release. */
export function valuesInFile<Name extends OptionName>(
  names: readonly Name[],
  sources: OptionSources,
): Pick<OptionValues, Name> {
  const written = Object.fromEntries(entriesOf(sources.file));
  const values = names.map((name) => {
    const found = findRaw(name, OPTIONS[name], { file: sources.file, flags: {}, environment: {} }, written);
    return [name, found === undefined ? OPTIONS[name].default : checkedValue(name, OPTIONS[name], found, sources)];
  });
  return Object.fromEntries(values);
}

function checkedValue(name: OptionName, spec: OptionSpec, { raw, source }: RawValue, sources: OptionSources): unknown {
  const value = parseOption(name, spec, raw, source);
  if (name === 'listen' || name === 'announce') return canonicalHost(String(value));
  return isPath(spec) ? withHome(value, sources) : value;
}

function isPath(spec: OptionSpec): boolean {
  return spec.type === 'string' && ['DIR', 'FILE', 'TARGET'].includes(spec.placeholder);
}

/**
 * Shells put the home folder in the place of `~` only where a word begins, and nobody does in a config file. To version 0.1.0
 * `--data=~/x` was a folder named `~` in the current one: what is stored there is still found.
 */
function withHome(path: unknown, { environment, exists }: OptionSources): unknown {
  const home = environment['HOME'];
  if (typeof path !== 'string' || home === undefined || exists?.(path)) return path;
  return path.replace(/^~(?=\/|$)/, () => home);
}

function findRaw(
  name: OptionName,
  spec: OptionSpec,
  sources: OptionSources,
  fileValues: Readonly<Record<string, unknown>>,
): RawValue | undefined {
  const flag = sources.flags[name];
  if (flag !== undefined) return { raw: flag, source: `--${name}` };
  if (spec.flagOnly) return undefined;
  const names = namesOf(name, spec);
  for (const variable of names.map(environmentName)) {
    const raw = sources.environment[variable];
    if (raw !== undefined && raw !== '' && !isServiceLink(variable, sources.environment))
      return { raw, source: variable };
  }
  const key = names.find((each) => fileValues[each] !== undefined);
  if (key === undefined) return undefined;
  return { raw: fileValues[key], source: `"${key}" in ${sources.file?.path ?? 'the config file'}` };
}

function entriesOf(file: OptionSources['file']): [string, unknown][] {
  if (file === undefined) return [];
  if (typeof file.values !== 'object' || file.values === null || Array.isArray(file.values)) {
    throw new FolkmootError(
      'CONFIG_FILE',
      `${file.path} does not hold a JSON object`,
      'Write it as {"redis-port": 6379, ...}.',
    );
  }
  return Object.entries(file.values).map(([written, value]) => [written.trim().toLowerCase(), value]);
}

/** The file may hold options of other commands (one file serves all), but no name that does not exist. */
function checkedFile(command: CommandName, file: OptionSources['file']): Readonly<Record<string, unknown>> {
  if (file === undefined) return {};
  const values: Record<string, unknown> = {};
  for (const [key, value] of entriesOf(file)) {
    values[key] = value;
    const spec = optionList.find((option) => namesOf(...option).includes(key))?.[1];
    if (spec === undefined) {
      const near = nearest(
        key,
        optionsOf(command).map(([name]) => name),
      );
      throw new FolkmootError(
        'OPTION_UNKNOWN',
        `there is no option "${key}", which ${file.path} sets`,
        near === undefined ? 'See `folkmoot start --help` for all of them.' : `Did you mean "${near}"?`,
      );
    }
    if (spec.flagOnly || key === 'config') {
      throw new FolkmootError(
        'CONFIG_FILE',
        `"${key}" cannot be set in ${file.path}`,
        `Use the flag --${key} instead.`,
      );
    }
  }
  return values;
}

/** One raw value, checked. `source` is how the user wrote it, for the error. */
export function parseOption(name: OptionName, spec: OptionSpec, raw: unknown, source: string): unknown {
  const fail = (rule: string): never => {
    throw new FolkmootError(
      'OPTION_INVALID',
      `${source} is ${SECRET_OPTION.test(name) ? 'set' : shown(raw)}, but ${rule}`,
      cureFor(name, spec),
    );
  };
  switch (spec.type) {
    case 'integer':
    case 'bytes': {
      const takesAuto = spec.type === 'integer' && spec.takesAuto === true;
      if (takesAuto && String(raw).trim().toLowerCase() === 'auto') return 0;
      const value = spec.type === 'bytes' ? parseBytes(raw) : parseInteger(raw);
      const range = `from ${plain(spec.min)} to ${plain(spec.max)}${takesAuto ? ', or auto' : ''}`;
      if (value === undefined || value < spec.min || value > spec.max) {
        const size = `it must be a size ${range}, in bytes or with the unit kb, mb, gb or tb`;
        return fail(spec.type === 'bytes' ? size : `it must be a whole number ${range}`);
      }
      return value;
    }
    case 'boolean': {
      const value = parseBoolean(raw);
      return value === undefined ? fail('it must be true or false') : value;
    }
    case 'choice':
      if (typeof raw === 'string' && spec.choices.includes(raw.trim().toLowerCase())) return raw.trim().toLowerCase();
      return fail(`it must be one of ${spec.choices.join(', ')}`);
    case 'list': {
      const list = parseList(raw);
      return list === undefined ? fail('it must be a list of names') : list;
    }
    case 'string':
      if (typeof raw !== 'string') return fail('it must be text in double quotes');
      return raw.trim() === '' ? fail('it must not be empty') : raw.trim();
  }
}

function cureFor(name: OptionName, spec: OptionSpec): string {
  if (spec.default === undefined || spec.type === 'list') return `Give it as --${name}=${spec.placeholder}.`;
  return `Leave it out for the default, ${plain(spec.default)}.`;
}

function parseInteger(raw: unknown): number | undefined {
  if (typeof raw === 'number') return Number.isInteger(raw) ? raw : undefined;
  if (typeof raw !== 'string' || !/^-?\d{1,15}$/.test(raw.trim())) return undefined;
  return Number(raw);
}

/** Units are powers of 1,024. `1k` is refused: it is 1,000 to Redis and 1,024 to Docker. So is `1.500gb`, which may be 1,500. */
export function parseBytes(raw: unknown): number | undefined {
  if (typeof raw === 'number') return Number.isInteger(raw) ? raw : undefined;
  if (typeof raw !== 'string') return undefined;
  const match = /^(\d{1,15})\s*b?$|^(\d{1,15}(?:\.\d\d?)?)\s*([kmgt])(?:b|ib?)$/.exec(raw.trim().toLowerCase());
  if (match === null) return undefined;
  const [, bytes, amount, prefix = ''] = match;
  return bytes === undefined ? Math.round(Number(amount) * 1_024 ** ('kmgt'.indexOf(prefix) + 1)) : Number(bytes);
}

function parseBoolean(raw: unknown): boolean | undefined {
  if (typeof raw === 'boolean') return raw;
  if (typeof raw !== 'string') return undefined;
  if (['true', 'yes', '1', 'on'].includes(raw.trim().toLowerCase())) return true;
  if (['false', 'no', '0', 'off'].includes(raw.trim().toLowerCase())) return false;
  return undefined;
}

function parseList(raw: unknown): readonly string[] | undefined {
  const parts = Array.isArray(raw) ? raw : [raw];
  const list: string[] = [];
  for (const part of parts) {
    if (typeof part !== 'string') return undefined;
    for (const item of part.split(',')) if (item.trim() !== '') list.push(item.trim());
  }
  return list;
}

/** Rules between options. */
function checkTogether(command: CommandName, values: OptionValues): void {
  if (!runsNodes(command)) return;
  if (values['support-duration-ms'] < 3 * values['heartbeat-interval-ms']) {
    throw new FolkmootError(
      'OPTION_INVALID',
      `support-duration-ms (${values['support-duration-ms']}) is less than three times heartbeat-interval-ms (${values['heartbeat-interval-ms']})`,
      'Raise the first or lower the second: one late heartbeat must not cost a node its leadership.',
    );
  }
  if (values['memory-bytes'] > 0 && values['memory-bytes'] < MEMORY_BYTES_MIN) {
    throw new FolkmootError(
      'OPTION_INVALID',
      `memory-bytes (${plain(values['memory-bytes'])}) is less than ${plain(MEMORY_BYTES_MIN)}`,
      'Give it with a unit, as in --memory-bytes=4gb, or leave it out.',
    );
  }
  const ports = allPorts.map(([, { option }]) => option);
  if (values.processes !== 1) checkProcessPorts(values);
  for (const [index, name] of ports.entries()) {
    const twin = ports.slice(0, index).find((other) => values[other] === values[name]);
    if (twin === undefined) continue;
    throw new FolkmootError(
      'OPTION_INVALID',
      `${twin} and ${name} are both ${values[name]}`,
      `Choose another port with --${name}.`,
    );
  }
}

/** With `auto`, the whole range has to be free: the number changes with the machine. */
function checkProcessPorts(values: OptionValues): void {
  const numbers = Array.from({ length: (values.processes || PROCESSES_MAX) - 1 }, (_, at) => at + 2);
  const taken = numbers.flatMap((number) => Object.values(ownPortsOf(values['peer-port'], number)));
  const clash = allPorts.find(([, { option }]) => taken.includes(values[option]))?.[1].option;
  if (clash !== undefined || Math.max(...taken) > 65_535) {
    const problem = clash === undefined ? 'those go beyond 65535' : `${clash} (${values[clash]}) is one of them`;
    throw new FolkmootError(
      'OPTION_INVALID',
      `further processes take the ports that follow peer-port (${values['peer-port']}), and ${problem}`,
      'Choose another port with --peer-port.',
    );
  }
  for (const number of numbers) checkMappedPorts(values, number);
}

function checkMappedPorts(values: OptionValues, number: number): void {
  const listening = { peer: values['peer-port'], redis: values['redis-port'], admin: values['admin-port'] };
  const given = OWN_PORTS.map((name) => [name, values[`announce-${name}-port`]]).filter(([, port]) => port !== 0);
  const mapped = mappedPortsOf(listening, Object.fromEntries(given), number);
  for (const name of OWN_PORTS) {
    const port = mapped[name];
    if (port === undefined || (port >= 1 && port <= 65_535)) continue;
    const option = `announce-${mapped.peer === undefined ? name : 'peer'}-port` as const;
    throw new FolkmootError(
      'OPTION_INVALID',
      `further processes follow ${option} (${values[option]}), and process ${number} would be announced at port ${port}, which cannot exist`,
      `Choose another port with --${option}.`,
    );
  }
}

/** Kubernetes describes a Service `folkmoot-redis` to all pods by FOLKMOOT_REDIS_PORT=tcp://..., FOLKMOOT_REDIS_SERVICE_HOST and more. */
function isServiceLink(variable: string, environment: OptionSources['environment']): boolean {
  const service = /^(\w+?)_(?:SERVICE_(?:HOST|PORT\w*)|PORT(?:_\d+_\w+)?)$/.exec(variable)?.[1];
  return service !== undefined && /^(?:tcp|udp|sctp):\/\//.test(environment[`${service}_PORT`] ?? '');
}

function unknownVariables(environment: OptionSources['environment']): string[] {
  const known = new Set(optionList.flatMap((option) => namesOf(...option).map(environmentName)));
  return Object.keys(environment).filter((variable) => !known.has(variable) && !isServiceLink(variable, environment));
}

/** A command that runs no node may share its environment with an application, so it names only what looks misspelt. */
function warningsAbout(unknown: readonly string[], command: CommandName): string[] {
  const bare = (variable: string): string => variable.slice('FOLKMOOT_'.length);
  const own = optionsOf(command).flatMap(([name, spec]) => (spec.flagOnly ? [] : bare(environmentName(name))));
  return unknown
    .filter((variable) => variable.startsWith('FOLKMOOT_'))
    .flatMap((variable) => {
      const near = nearest(bare(variable), own);
      const text = `environment variable ${variable} is not an option`;
      if (near !== undefined) return `${text}; did you mean FOLKMOOT_${near}?`;
      return runsNodes(command) ? text : [];
    });
}

/** The flags that give another process the same values; only what differs from the defaults. */
export function flagsFor(values: OptionValues, command: CommandName, given?: ReadonlySet<OptionName>): string[] {
  const flags: string[] = [];
  for (const [name, spec] of optionsOf(command)) {
    const value = values[name];
    if (value === undefined || name === 'config') continue;
    // A size that is left out may be lowered to fit the memory.
    if (String(value) === String(spec.default) && !(spec.type === 'bytes' && given?.has(name))) continue;
    flags.push(spec.type === 'boolean' && value === true ? `--${name}` : `--${name}=${String(value)}`);
  }
  return flags;
}

/** The candidate with the fewest edits, when they are few. */
export function nearest(word: string, candidates: readonly string[]): string | undefined {
  let best: string | undefined;
  let bestEdits = Math.max(2, Math.floor(word.length / 4)) + 1;
  for (const candidate of candidates) {
    const edits = editDistance(word, candidate);
    if (edits < bestEdits) {
      best = candidate;
      bestEdits = edits;
    }
  }
  return best;
}

function shown(raw: unknown): string {
  return JSON.stringify(raw) ?? String(raw);
}

/** 67108864 as 64mb; other numbers as they are. */
export function plain(value: unknown): string {
  if (typeof value !== 'number' || value < 1_024 * 1_024) return String(value);
  for (const [factor, unit] of [
    [1_024 ** 3, 'gb'],
    [1_024 ** 2, 'mb'],
  ] as const) {
    if (value % factor === 0) return `${value / factor}${unit}`;
  }
  return String(value);
}

/** The setting `client-output-buffer-limit`: how many unsent bytes a connection of each class may have. */
import { parseMemory } from './memory-value.ts';

/** 0 bytes stand for no limit. */
export interface OutputLimit {
  readonly hard_bytes: number;
  /** It may be passed for `soft_s` at a stretch. */
  readonly soft_bytes: number;
  readonly soft_s: number;
}

export type OutputLimits = Readonly<Record<'normal' | 'slave' | 'pubsub', OutputLimit>>;

const MIB = 1_048_576;
const CLASSES: Readonly<Record<string, keyof OutputLimits>> = {
  normal: 'normal',
  slave: 'slave',
  replica: 'slave',
  pubsub: 'pubsub',
};

export const DEFAULT_OUTPUT_LIMITS: OutputLimits = {
  normal: { hard_bytes: 256 * MIB, soft_bytes: 0, soft_s: 0 },
  slave: { hard_bytes: 256 * MIB, soft_bytes: 64 * MIB, soft_s: 60 },
  pubsub: { hard_bytes: 32 * MIB, soft_bytes: 8 * MIB, soft_s: 60 },
};

/** `before` with the classes that `text` names. Undefined unless it is `class hard soft seconds`, once or more. */
export function parseOutputLimits(text: string, before: OutputLimits): OutputLimits | undefined {
  const words = text.trim().toLowerCase().split(/\s+/);
  const limits = { ...before };
  for (let at = 0; at < words.length; at += 4) {
    const [name = '', hard = '', soft = '', seconds = ''] = words.slice(at, at + 4);
    const [hard_bytes, soft_bytes] = [parseMemory(hard), parseMemory(soft)];
    const clients = Object.hasOwn(CLASSES, name) ? CLASSES[name] : undefined;
    if (clients === undefined || hard_bytes === undefined || soft_bytes === undefined || !/^\d{1,9}$/.test(seconds))
      return undefined;
    limits[clients] = { hard_bytes, soft_bytes, soft_s: Number(seconds) };
  }
  return limits;
}

export function outputLimitsText(limits: OutputLimits): string {
  return Object.entries(limits)
    .map(([name, { hard_bytes, soft_bytes, soft_s }]) => `${name} ${hard_bytes} ${soft_bytes} ${soft_s}`)
    .join(' ');
}

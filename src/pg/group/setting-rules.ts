/** How a setting gets into the group's record. */
import { FolkmootError } from '../../base/errors.ts';
import type { GroupAnswer } from './group-calls.ts';
import type { GroupRecord } from './group-record.ts';

export type Settings = GroupRecord['settings'];

/** `value`: null takes it back. */
export function withSetting(settings: Settings, name: string, value: string | null): Settings {
  const { [name]: _before, ...others } = settings;
  return value === null ? others : { ...others, [name]: value };
}

const isMessageLevel = (name: string): boolean => name.toLowerCase() === 'client_min_messages';

/**
 * Gateways tell a cancelled commit by a warning, so no server takes this before all of them know: it is announced by a fenced
 * change, and needs no trial.
 */
export function hidesWarnings(name: string, value: string | null): boolean {
  return isMessageLevel(name) && value?.toLowerCase() === 'error';
}

const areHidden = (settings: Settings): boolean =>
  Object.entries(settings).some(([name, value]) => hidesWarnings(name, value));

export function mayHideWarnings({ settings, willHideWarnings }: GroupRecord): boolean {
  return willHideWarnings !== undefined || areHidden(settings);
}

export interface SetRequest {
  readonly type: 'set';
  readonly name: string;
  readonly value: string | null;
  /** Must still stand. After another call's, or none, a gateway may believe that warnings are shown. */
  readonly announcement?: string;
  /** The cluster is a standby. */
  readonly isOnStandby?: boolean;
}

/** In lower case: the settings that do not follow another cluster's. Release 0.5 has listed none, so a difference counts too. */
export function ownSettingsOf({ settings, feed, ownSettings = [] }: GroupRecord): string[] {
  return Object.entries(settings)
    .filter(
      ([name, value]) =>
        ownSettings.includes(name.toLowerCase()) || (feed !== undefined && feed.settings[name] !== value),
    )
    .map(([name]) => name.toLowerCase());
}

export function withOwnSettings(
  { ownSettings: _before, ...record }: GroupRecord,
  names: readonly string[],
): GroupRecord {
  return names.length === 0 ? record : { ...record, ownSettings: names };
}

export function applySetting(
  record: GroupRecord,
  { name, value, announcement, isOnStandby }: SetRequest,
): GroupRecord | string {
  const { willHideWarnings, ...rest } = record;
  if (announcement !== undefined && announcement !== willHideWarnings && !areHidden(record.settings))
    return `${name} was not set, since another call has set it meanwhile`;
  const others = (record.ownSettings ?? []).filter((each) => each !== name.toLowerCase());
  // With the primary's value, a setting follows again.
  const isOwn = isOnStandby && value !== null && value !== record.feed?.settings[name];
  return withOwnSettings(
    { ...(isMessageLevel(name) ? rest : record), settings: withSetting(record.settings, name, value) },
    isOwn ? [...others, name.toLowerCase()] : others,
  );
}

/**
 * Why the record must not get the value, by the primary's `answer`; null when it may. One that PostgreSQL refuses would keep
 * servers from starting. To take one back needs nobody: it may be why there is no primary.
 */
export function refusalAfterTrial(value: string | null, answer: GroupAnswer | null): FolkmootError | null {
  if (value === null) return null;
  if (answer?.problem !== undefined)
    return new FolkmootError('BAD_REQUEST', answer.problem, 'Check the name and the value.');
  if (answer?.afterRestart !== undefined) return null;
  return new FolkmootError('UNAVAILABLE', 'the primary does not answer; nothing was changed', 'Try again.');
}

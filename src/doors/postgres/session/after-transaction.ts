/**
 * The one decision at the end of a transaction: what has to happen next, before the session's backend can serve again.
 * Nearly every transaction takes `reply`, `survey` and `detach`, all within one call and without a query.
 */
import { Leaves } from '../sql/session-state.ts';
import type { Effects } from '../sql/statement-effects.ts';

/**
 * What a session has to see to, as the bits of one number. The lowest bits are `Leaves`: what its functions may have left.
 * Each bit is a reason to ask or to tell, and is harmless if its statement never ran, so the bits need no order.
 */
export const Due = {
  /** A statement may have changed its settings. */
  settings: 1 << 4,
  /** It may have acted as another role, with which it could set more than it can set again elsewhere. */
  roleSwitch: 1 << 5,
  /** Functions may have been defined. */
  functions: 1 << 6,
  revocation: 1 << 7,
  roles: 1 << 8,
  /** New backends begin with other settings. */
  renewal: 1 << 9,
  /** The backend may listen to channels. */
  channels: 1 << 10,
  /** The running request was cancelled under unknown settings, so PostgreSQL may not tell what that did to its commit. */
  hiddenCancel: 1 << 11,
  /** The client has not been told that its transaction has ended. */
  reply: 1 << 12,
  survey: 1 << 13,
  /** A transaction has run since the backend was last asked whether the pin is needed. */
  pinInDoubt: 1 << 14,
  /** The backend is being asked that. */
  pinCheck: 1 << 15,
} as const;

/** The bits that stand for something of the client that only its backend knows. */
export const IN_BACKEND = Leaves.settings | Leaves.unmovable | Due.settings | Due.channels;

/** The steps in their order, each with the bits that it settles. */
export const STEPS = {
  announceFunctions: Due.functions,
  announceRevocation: Due.revocation,
  announceRoles: Due.roles,
  renewPools: Due.renewal,
  moveChannels: Due.channels,
  reply: Due.reply,
  awaitCancel: 0,
  survey: Due.survey,
  checkState: Leaves.unmovable | Due.roleSwitch | Due.pinCheck,
  readSettings: Leaves.settings | Due.settings,
  applySettings: 0,
  keep: 0,
  detach: 0,
} as const;
export type Step = keyof typeof STEPS;

export interface Facts {
  readonly due: number;
  /** It is pinned, or uses session pooling. */
  readonly keepsBackend: boolean;
  readonly isCancelUnderWay: boolean;
}

/** `hasItsSettings`: the backend is known to have the settings that the session was last found to want. */
export function afterTransaction({ due, keepsBackend, isCancelUnderWay }: Facts, hasItsSettings: boolean): Step {
  // Whoever hears of the commit may rely on these, at any node.
  if (due & Due.functions) return 'announceFunctions';
  if (due & Due.revocation) return 'announceRevocation';
  if (due & Due.roles) return 'announceRoles';
  if (due & Due.renewal) return 'renewPools';
  if (due & Due.channels) return isCancelUnderWay ? 'awaitCancel' : 'moveChannels';
  if (due & Due.reply) return 'reply';
  // A cancel request may arrive after the end of its statement, and must not hit another one.
  if (isCancelUnderWay) return 'awaitCancel';
  // What functions have left in a backend that is kept anyway matters only when that is to go back.
  if (!keepsBackend || due & Due.pinCheck) {
    if (due & Due.survey) return 'survey';
    if (due & (Leaves.unmovable | Due.pinCheck) || isSetAsAnother(due)) return 'checkState';
    if (due & Leaves.settings) return 'readSettings';
  }
  if (due & Due.settings) return 'readSettings';
  if (!keepsBackend) return 'detach';
  return hasItsSettings ? 'keep' : 'applySettings';
}

export function isSetAsAnother(due: number): boolean {
  return (due & Due.settings) !== 0 && (due & Due.roleSwitch) !== 0;
}

export function dueAfter(effects: Effects): number {
  return (
    (effects.settings || effects.namedSettings.length > 0 ? Due.settings : 0) |
    (effects.switchesRole ? Due.roleSwitch : 0) |
    (effects.revokes ? Due.revocation : 0) |
    (effects.roles ? Due.roles : 0) |
    (effects.renews ? Due.renewal : 0) |
    (effects.commands.some(({ kind }) => kind === 'listen') ? Due.channels : 0)
  );
}

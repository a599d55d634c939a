/**
 * How the gateway's own statements get a password hash. The text of a statement reaches the log, pg_stat_activity and
 * pg_stat_statements, and bound parameters reach the log. The arguments of a fast-path call reach none of them. So such a call
 * puts the value into a setting of the session, from which the statement reads it. COPY would need a table.
 */
import { functionCall } from '../protocol/messages.ts';

const SETTING = 'folkmoot.hidden_value';
/** The OID of `set_config`. */
const SET_CONFIG = 2078;

/** Stands for the value in a statement. */
export const HIDDEN_VALUE = `pg_catalog.current_setting('${SETTING}')`;

export function setHiddenValue(value: string): Buffer {
  return functionCall(SET_CONFIG, SETTING, value, 'false');
}

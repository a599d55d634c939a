/**
 * Finds changes of roles and memberships in code. They belong in the first group of servers, where PostgreSQL sees
 * conflicts between them. So the others get no function that is seen to make one.
 */
import { codeOf } from './code.ts';
import { statementsOf } from './tokens.ts';

/** Privileges say on what, and a setting may be for one database. */
export const ROLE_CHANGE =
  /\b(?:create|alter|drop)\s+(?:role|user|group)\s(?!\s*mapping\b|[^;]{0,200}\bin\s+database\b)|(?<!\bprivileges\b[^;]{0,200})\b(?:grant|revoke)\s(?:(?!\bon\b)[^;]){1,200}?\s(?:to|from)\s/i;

const AS_STATEMENT = new RegExp(`^(?:${ROLE_CHANGE.source})`, 'i');

/** `body`: of a function or a DO. */
export function changesRoles(body: string): boolean {
  return ROLE_CHANGE.test(body) && codeOf(statementsOf(body)).some((statement) => AS_STATEMENT.test(statement));
}

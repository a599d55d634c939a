/** What the layers need of the audit log; `node/audit-file.ts` writes it. No entry holds a password or a client's data. */
export interface Audit {
  record(entry: AuditEntry): void;
}

export type AuditDoor = 'redis' | 'cql' | 'postgres' | 'admin';

/** `user` is empty where nobody has to say who they are. */
interface Actor {
  readonly door: AuditDoor | undefined;
  readonly user: string;
  readonly from?: string;
  readonly database?: string;
}

export type AuditEntry =
  /** `reason`: left out for a wrong name or password. */
  | (Actor & { readonly event: 'login' | 'login-failed'; readonly reason?: string | undefined })
  /** Before it could try a login. `door`: undefined for the peer port. */
  | {
      readonly event: 'connection-refused';
      readonly door: AuditDoor | undefined;
      readonly from: string;
      readonly reason: string;
    }
  /** A change of users, rights or schemas was asked for; it may have been refused. */
  | (Actor & { readonly event: 'statement'; readonly text: string })
  /** A change was asked for at the admin port, and answered with this HTTP status. */
  | (Actor & { readonly event: 'request'; readonly path: string; readonly arguments: object; readonly status: number })
  /** A role has really changed, through whichever door. */
  | { readonly event: 'role-created' | 'role-removed'; readonly role: string }
  | { readonly event: 'role-changed'; readonly role: string; readonly fields: readonly string[] };

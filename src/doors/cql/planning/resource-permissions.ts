/** Permissions that come and go with what they are on: who makes a keyspace or a table may do everything with it, and nobody keeps permissions on what is gone. */
import type { AccessControl } from '../../../cluster/access/access-control.ts';
import { MASK_PERMISSIONS, type Permission, type Role } from '../../../cluster/access/role.ts';
import type { Schema } from '../schema/model.ts';
import type { SchemaChange } from '../schema/schema-change.ts';

const ON_KEYSPACES: readonly Permission[] = ['CREATE', 'ALTER', 'DROP', 'SELECT', 'MODIFY', 'AUTHORIZE'];
const ON_ROUTINES: readonly Permission[] = ['ALTER', 'DROP', 'AUTHORIZE', 'EXECUTE'];
const ON_TABLES: readonly Permission[] = ON_KEYSPACES.filter((permission) => permission !== 'CREATE');

/** `user`: who has asked for the change; empty when nobody has to say who they are. */
export async function followChange(
  access: AccessControl,
  user: string,
  change: SchemaChange,
  schema: Schema,
): Promise<void> {
  const { target, keyspace, name } = change;
  if (target === 'TYPE') return;
  const isRoutine = change.argumentTypes !== undefined;
  // Overloads share their permissions, which come with the first and go with the last.
  const overloads = schema.keyspaces.get(keyspace)?.routines.filter((routine) => routine.name === name) ?? [];
  if (isRoutine && overloads.length > (change.change === 'DROPPED' ? 0 : 1)) return;
  const resource =
    target === 'KEYSPACE' ? `data/${keyspace}` : `${isRoutine ? 'functions' : 'data'}/${keyspace}/${name}`;
  const gone = target === 'KEYSPACE' ? [resource, `functions/${keyspace}`] : [resource];
  if (change.change === 'DROPPED') {
    await access.change((roles) =>
      [...roles.values()].flatMap((before) => {
        const after = gone.reduce(without, before);
        return after === before ? [] : [{ name: before.name, before, after }];
      }),
    );
  } else if (change.change === 'CREATED' && user !== '') {
    const permissions = target === 'KEYSPACE' ? ON_KEYSPACES : isRoutine ? ON_ROUTINES : ON_TABLES;
    const onMasks = isRoutine ? [] : MASK_PERMISSIONS;
    await access.grant({ name: user, resource, permissions: [...permissions, ...onMasks] });
  }
}

/** Before something is made: a crash or a lost answer may have left permissions on an earlier thing of its name. */
export function removeStalePermissions(access: AccessControl, source: { readonly schema: Schema }): Promise<void> {
  return access.change((roles) =>
    [...roles.values()].flatMap((before) => {
      const stale = Object.keys(before.permissions).filter((path) => isGone(path, source.schema));
      const after = stale.reduce(without, before);
      return after === before ? [] : [{ name: before.name, before, after }];
    }),
  );
}

function isGone(path: string, { keyspaces }: Schema): boolean {
  const [kind, keyspaceName, ...rest] = path.split('/');
  if ((kind !== 'data' && kind !== 'functions') || keyspaceName === undefined) return false;
  const keyspace = keyspaces.get(keyspaceName);
  if (keyspace === undefined || rest.length === 0) return keyspace === undefined;
  const name = rest.join('/');
  return kind === 'data' ? !keyspace.tables.has(name) : !keyspace.routines.some((routine) => routine.name === name);
}

/** Without permissions on the resource and on what lies in it. */
function without(role: Role, resource: string): Role {
  const gone = Object.keys(role.permissions).filter((path) => path === resource || path.startsWith(`${resource}/`));
  if (gone.length === 0) return role;
  const left = Object.entries(role.permissions).filter(([path]) => !gone.includes(path));
  return { ...role, permissions: Object.fromEntries(left) };
}

/** docs/reference/admin-api.md, from the table of routes. */
import { ROUTES } from '../../src/admin/routes.ts';
import { PORTS } from '../../src/base/ports.ts';
import { code, page, paragraph, table } from './markdown.ts';
import { WHO } from './permissions-page.ts';

export function adminPage(): string {
  const routes = (isFault: boolean): string =>
    table(
      ['request', 'open to', 'body and effect'],
      ROUTES.filter(({ faultInjection = false }) => faultInjection === isFault).map(
        ({ method, path, access, withoutQuorum, summary }) => [
          code(`${method} ${path}`),
          `${WHO[access]}${withoutQuorum ? '; also without a quorum' : ''}`,
          summary,
        ],
      ),
    );
  return page(
    'Admin API',
    'src/admin/routes.ts',
    paragraph(
      `Every node serves HTTP on its admin port (${PORTS.admin.default}), or HTTPS if it has certificates. Bodies are JSON. A failed request is answered with an [error code](errors.md), the cause and the fix. [Security](../operations/security.md) explains how to log in.`,
    ),
    routes(false),
    '## Fault injection',
    'Only nodes that were started [for tests](../getting-started/testing.md) have these paths.',
    routes(true),
  );
}

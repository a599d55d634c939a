/** The console's page, script and style sheet, as scripts/build-console.js has compressed them. */
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { gunzipSync } from 'node:zlib';
import { FolkmootError } from '../base/errors.ts';
import { CONSOLE_FOLDER } from '../base/package.ts';
import type { RouteReply } from './route.ts';

const TYPES: ReadonlyMap<string, string> = new Map([
  ['index.html', 'text/html; charset=utf-8'],
  ['console.js', 'text/javascript; charset=utf-8'],
  ['console.css', 'text/css; charset=utf-8'],
  ['icon.svg', 'image/svg+xml'],
]);

/** Nothing from elsewhere, nothing inline, no string that becomes markup, and no frame around it. */
const POLICY = [
  "default-src 'none'",
  "script-src 'self'",
  "style-src 'self'",
  "img-src 'self'",
  "connect-src 'self'",
  "base-uri 'none'",
  "form-action 'none'",
  "frame-ancestors 'none'",
  "require-trusted-types-for 'script'",
  "trusted-types 'none'",
].join('; ');

/** They are open to everybody, so a request must cost next to nothing. */
const files = new Map<string, { readonly packed: Buffer; readonly plain: Buffer }>();

export async function consoleFile(name: string, takesGzip: boolean): Promise<RouteReply> {
  const type = TYPES.get(name);
  if (type === undefined) throw new FolkmootError('NOT_FOUND', 'the console has no such file', 'Open / instead.');
  const { packed, plain } = files.get(name) ?? (await load(name));
  const headers = {
    'Content-Security-Policy': POLICY,
    'Referrer-Policy': 'same-origin',
    ...(takesGzip && { 'Content-Encoding': 'gzip' }),
  };
  return { status: 200, type, body: takesGzip ? packed : plain, headers };
}

async function load(name: string): Promise<{ packed: Buffer; plain: Buffer }> {
  const packed = await readFile(join(CONSOLE_FOLDER, `${name}.gz`)).catch((cause: unknown) => {
    throw new FolkmootError('NOT_FOUND', 'this installation lacks the console', 'Install or build it again.', {
      cause,
    });
  });
  const file = { packed, plain: gunzipSync(packed) };
  files.set(name, file);
  return file;
}

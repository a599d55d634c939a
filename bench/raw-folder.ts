import { join, resolve } from 'node:path';

/** Where the numbers behind a report go: beside it, unless the report is part of the manual, which the package carries. */
export function rawFolder(root: string, reportFolder: string): string {
  return resolve(reportFolder) === join(root, 'docs', 'performance') ? join(root, 'bench', 'results') : reportFolder;
}

// npm runs this after `npm ci`, before `npm pack`, in the clone that it makes of a git URL, and at every `npx folkmoot` in a clone.
import { execFileSync } from 'node:child_process';
import { existsSync } from 'node:fs';

const { npm_command: command, npm_execpath: npm } = process.env;

// A running node loads parts of dist/ when it first needs them, so `npx folkmoot status` must not replace it.
if (command === 'exec' && existsSync('dist/esm/main.js')) process.exit(0);

// A global install passes --global on to the install in its clone, which so gets no packages.
if (!existsSync('node_modules/rolldown')) {
  const flags = [
    '--global=false',
    '--location=project',
    '--prefix=.',
    '--include=dev',
    '--ignore-scripts',
    '--no-audit',
    '--no-fund',
  ];
  execFileSync(process.execPath, [npm, 'ci', ...flags], { stdio: 'inherit' });
}
await import('./build.js');

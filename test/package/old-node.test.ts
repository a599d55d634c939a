import { expect, test } from 'vitest';
import { RunningCommand } from '../support/command.ts';
import { NODE_20 } from '../support/probes.ts';
import { needs } from '../support/programs.ts';

test.skipIf(NODE_20 === undefined)(
  `on Node.js 20 the command refuses to run, and names the version that it needs${needs(NODE_20 !== undefined, 'it')}`,
  async () => {
    const { code, stdout, stderr } = await new RunningCommand(['--version'], {}, [NODE_20 ?? '']).ended;
    expect([code, stdout]).toEqual([1, '']);
    expect(stderr).toMatch(/^folkmoot: .* is Node\.js 20\.[\d.]+\. Install Node\.js 26 or newer\.\n$/);
  },
);

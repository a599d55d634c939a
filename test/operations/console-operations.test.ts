/** The console, beyond console.test.ts: all failures, an outage, TLS, and a large cluster. */
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Browser } from 'playwright-core';
import { afterAll, afterEach, beforeAll, describe, expect, test } from 'vitest';
import { pictureOf } from '../../src/console-api/live-view.ts';
import { largeStatus } from '../../src/console-api/statuses.test-support.ts';
import { ConsolePage, launchBrowser, needsChromium, SLOW } from '../support/browser.ts';
import { createCalmCluster } from '../support/calm.ts';
import { killCommands, portFlags, RunningCommand } from '../support/command.ts';
import { freePorts } from '../support/ports.ts';
import { CHROMIUM } from '../support/probes.ts';

describe.skipIf(CHROMIUM === undefined)(`the console${needsChromium}`, () => {
  let browser: Browser;
  let folder: string;
  let ui: ConsolePage;

  beforeAll(async () => {
    browser = await launchBrowser();
    folder = await mkdtemp(join(tmpdir(), 'folkmoot-console-'));
  });
  afterEach(async () => {
    await ui.page.close();
    await killCommands();
    expect(ui.problems).toEqual([]);
  });
  afterAll(async () => {
    await browser.close();
    await rm(folder, { recursive: true, force: true });
  });

  async function up(...flags: string[]): Promise<{ command: RunningCommand; url: string }> {
    const command = new RunningCommand(['up', '--tablets=6', ...portFlags(await freePorts()), ...flags]);
    await command.printed(/^console /m);
    return { command, url: /^console (\S+)/m.exec(command.stdout)?.[1] ?? '' };
  }

  async function stop(command: RunningCommand): Promise<void> {
    command.signal('SIGTERM');
    expect(await command.ended).toMatchObject({ code: 0 });
  }

  test('with TLS and without users: every failure under load, a node that comes and goes, and data without a log-in', async () => {
    // A node that has come back leads nothing until it has been up for that long.
    const sooner = '--balance-after-ms=2000';
    const { command, url } = await up('--tls', '--auth=off', '--postgres=off', sooner, `--data=${join(folder, 'tls')}`);
    ui = await ConsolePage.open(browser, `${url}#/try`);
    await ui.button('Start a load').click();
    for (const [fault, cure] of [
      ['Pause', 'Resume'],
      ['Cut off', 'Reconnect'],
      ['Kill', 'Start'],
    ]) {
      await ui.shows('Processes', /node-2 RunningLeads [1-9]/);
      await ui.button(`${fault}: node-2`).click();
      await ui.shows('Tablets', 'On a node that is down');
      const before = await ui.figure('Acknowledged');
      await expect.poll(() => ui.figure('Acknowledged'), SLOW).toBeGreaterThan(before + 50);
      await ui.button(`${cure}: node-2`).click();
    }
    await ui.button('Add a node').click();
    await ui.shows('Processes', 'node-4 Running');
    await ui.shows('What the nodes saw', 'node-4 joined the cluster');
    await ui.button('Stop the load').click();
    await ui.shows('Does it lose a write?', /Start a load.*Acknowledged([\d,]+)Read back\1Lost0/);
    await ui.goTo('Data');
    await ui.shows('Keys', 'try:');
    await ui.goTo('Connect');
    await ui.shows('Redis', /--tls --cacert ca.crt.*rediss:\/\/127/);
    await ui.goTo('Manage');
    expect(await ui.act('Remove: node-4', { 'to confirm': 'node-4' })).toBe('folkmoot remove node-4');
    await ui.card('Nodes').getByText('node-4').waitFor({ state: 'detached' });
    await stop(command);
  });

  test('a node that starts without a quorum lets a user in, and has its history; no other cluster offers failures', async () => {
    const cluster = await createCalmCluster({
      nodes: 3,
      tablets: 3,
      options: { 'admin-trust': 'owner', postgres: 'off' },
    });
    try {
      const [first, second, third] = cluster.nodes;
      if (!first || !second || !third) throw new Error('three nodes');
      const url = `http://${first.host}:${first.ports.admin}/`;
      await cluster.kill(third);
      // The page asks for the history only every ten seconds.
      const history = async () => (await fetch(`${url}api/console/history?minutes=15`)).text();
      await expect.poll(history, { ...SLOW, interval: 250 }).toContain('"node-down"');
      ui = await ConsolePage.open(browser, `${url}#/history`);
      await ui.shows('Events', 'node-3 stopped answering');
      expect(await ui.page.getByRole('link', { name: 'Try a failure' }).count()).toBe(0);
      expect((await fetch(`${url}api/console/lab`, { method: 'POST', body: '{"do": "add"}' })).status).toBe(404);
      await cluster.kill(second);
      await cluster.kill(first);
      await ui.page.getByText('node-1 does not answer').waitFor();
      // It never gets ready.
      cluster.start(first).catch(() => undefined);
      await ui.page.getByRole('status').filter({ hasText: 'No majority here: ask another node' }).waitFor();
      await ui.button('Log in').click();
      await ui.logIn('folkmoot', 'folkmoot');
      await ui.button('Log out folkmoot').waitFor();
      await ui.shows('Events', 'node-3 stopped answering');
      await ui.page.getByText('No answer from node-2, node-3').waitFor();
    } finally {
      await cluster.close();
    }
  });

  test('100 nodes and 5,000 tablets that change all the time are few elements, and the page follows them', async () => {
    const { command, url } = await up('--nodes=1', '--postgres=off');
    let round = 0;
    ui = await ConsolePage.open(browser, url, (page) =>
      page.route('**/api/console/live*', (route) => {
        const rest = {
          now_ms: ++round,
          refresh_ms: 1_000,
          findings: [],
          moves: [],
          usage: [],
          doors: {},
          missing: [],
          lastBackup_ms: null,
          lastFullBackup: null,
          hasBackupSchedule: false,
          hasTls: false,
          hasLab: false,
        };
        const { head, tablets } = pictureOf(largeStatus(100, 5_000, round), rest);
        return route.fulfill({ contentType: 'application/json', body: `${head},"tablets":${tablets}}` });
      }),
    );
    await ui.shows('Health', '5,000 of 5,000');
    await ui.page.getByRole('slider').press('End');
    await ui.shows('Tablets', /Tablet 5001 .*led by/);
    const shown = await ui.card('Tablets').textContent();
    await expect.poll(() => ui.card('Tablets').textContent(), SLOW).not.toBe(shown);
    expect(await ui.page.evaluate('document.querySelectorAll("*").length')).toBeLessThan(2_000);
    await ui.expectAccessible();
    await stop(command);
  });
});

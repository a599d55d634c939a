/** The console, beyond console.test.ts: all actions and failures, an outage, TLS, both colours at a phone's width, and a large cluster. */
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Browser } from 'playwright-core';
import { afterAll, afterEach, beforeAll, describe, expect, test } from 'vitest';
import { pictureOf } from '../src/console/live-view.ts';
import { largeStatus } from '../src/console/statuses.test-support.ts';
import { createCluster } from '../src/testing/index.ts';
import { ConsolePage, launchBrowser, needsChromium, SLOW } from './support/browser.ts';
import { killCommands, portFlags, RunningCommand } from './support/command.ts';
import { freePorts } from './support/ports.ts';
import { CHROMIUM, nodesFindPostgres } from './support/probes.ts';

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
    const { command, url } = await up('--tls', '--auth=off', '--postgres=off', `--data=${join(folder, 'tls')}`);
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
    await ui.goTo('Manage');
    expect(await ui.act('Remove: node-4', { 'to confirm': 'node-4' })).toBe('folkmoot remove node-4');
    await ui.card('Nodes').getByText('node-4').waitFor({ state: 'detached' });
    await stop(command);
  });

  test('the other actions, and every page in both colours and at the width of a phone', async () => {
    const { command, url } = await up();
    ui = await ConsolePage.open(browser, `${url}#/data`);
    await ui.button('Log in to go on').click();
    await ui.expectAccessible();
    await ui.logIn('folkmoot', 'folkmoot');
    await ui.page.getByLabel('Allow changes').check();
    const values = [
      ['RPUSH list a b', '0a1b'],
      ['SADD set m', 'Memberm'],
      ['ZADD zset 1.5 m', 'm1.5'],
      ['XADD stream 1-1 f v', '1-1f: v'],
    ];
    for (const [written = '', shown = ''] of values) {
      await ui.run(written);
      await ui.button(written.split(' ')[1] ?? '').click();
      await ui.shows('Value', shown);
    }
    await ui.goTo('Overview');
    if (nodesFindPostgres) await ui.shows('PostgreSQL', /standby.*standby/);
    await ui.page.getByRole('slider').press('Home');
    expect(await ui.act('Move leader')).toContain('/transfer');
    expect(await ui.act('Merge with next')).toMatch(/^folkmoot tablets merge \d+$/);
    await ui.shows('Health', 'Tablets with a leader5 of 5');
    await ui.goTo('Manage');
    if (nodesFindPostgres) {
      expect(await ui.act('Change a setting', { Setting: 'work_mem', Value: '9MB' })).toBe(
        'folkmoot pg set work_mem 9MB',
      );
      await ui.shows('PostgreSQL', 'work_mem9MB');
      const primary = (await ui.act('Switch over')).replace('folkmoot pg switchover ', '');
      await ui.shows('PostgreSQL', `The primary is ${primary}`);
      expect(await ui.act('Readers', { Readers: '0' })).toBe('folkmoot pg readers 0');
    }
    await ui.act('Add a user', { Name: 'anna', 'New password': 'first' });
    expect(await ui.act('Roles: anna')).toBe('folkmoot user grant cassandra anna');
    await ui.shows('Users', 'anna User, member of cassandra');
    await ui.act('Remove: anna', { 'to confirm': 'anna' });
    await ui.card('Users').getByText('anna').waitFor({ state: 'detached' });
    await ui.act('Change factor', { Replicas: '4' });
    await ui.shows('Replication', '4 replicas');
    const pages = {
      Overview: 'Nodes',
      History: 'Events',
      Causes: 'Clients',
      Data: 'Keys',
      Manage: 'Users',
      'Try a failure': 'Processes',
    };
    for (const [page, card] of Object.entries(pages)) {
      await ui.goTo(page);
      await ui.card(card).waitFor();
      for (const [colorScheme, width] of [
        ['dark', 1_280],
        ['light', 360],
      ] as const) {
        await ui.page.emulateMedia({ colorScheme });
        await ui.page.setViewportSize({ width, height: 800 });
        await ui.page.locator(`html[data-theme=${colorScheme}]`).waitFor();
        await ui.expectAccessible();
      }
    }
    await ui.goTo('Manage');
    await ui.button('Password: folkmoot').click();
    await ui.page.getByLabel('New password').fill('second');
    await ui.page.keyboard.press('Enter');
    await ui.button('Log in').waitFor();
    await stop(command);
  });

  test('a node that starts without a quorum lets a user in, and has its history; no other cluster offers failures', async () => {
    const cluster = await createCluster({ nodes: 3, tablets: 3, options: { 'admin-trust': 'owner' } });
    try {
      const [first, second, third] = cluster.nodes;
      if (!first || !second || !third) throw new Error('three nodes');
      const url = `http://${first.host}:${first.ports.admin}/`;
      ui = await ConsolePage.open(browser, `${url}#/history`);
      await cluster.kill(third);
      await ui.shows('Events', 'node-3 stopped answering');
      expect(await ui.page.getByRole('link', { name: 'Try a failure' }).count()).toBe(0);
      expect((await fetch(`${url}api/console/lab`, { method: 'POST', body: '{"do": "add"}' })).status).toBe(404);
      await cluster.kill(second);
      await cluster.kill(first);
      await ui.page.getByText('node-1 does not answer').waitFor();
      // It never gets ready.
      cluster.start(first).catch(() => undefined);
      await ui.page.getByRole('status').filter({ hasText: 'No majority' }).waitFor();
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

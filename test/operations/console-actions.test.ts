/** What the console's actions do and tell, on small clusters of `folkmoot up`. */
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import pg from 'pg';
import type { Browser } from 'playwright-core';
import { afterAll, afterEach, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { ConsolePage, launchBrowser, needsChromium, SLOW } from '../support/browser.ts';
import { killCommands, portFlags, RunningCommand } from '../support/command.ts';
import { freePorts } from '../support/ports.ts';
import { CHROMIUM, nodesFindPostgres } from '../support/probes.ts';

describe.skipIf(CHROMIUM === undefined)(`the actions of the console${needsChromium}`, () => {
  let browser: Browser;
  let folder: string;
  let ports: Awaited<ReturnType<typeof freePorts>>;
  let ui: ConsolePage;

  beforeAll(async () => {
    browser = await launchBrowser();
    folder = await mkdtemp(join(tmpdir(), 'folkmoot-console-'));
    ports = await freePorts();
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
    const command = new RunningCommand(['up', '--tablets=2', ...portFlags(ports), ...flags]);
    await command.printed(/^console /m);
    return { command, url: /^console (\S+)/m.exec(command.stdout)?.[1] ?? '' };
  }

  async function stop(command: RunningCommand): Promise<void> {
    command.signal('SIGTERM');
    expect(await command.ended).toMatchObject({ code: 0 });
  }

  const processes = (): Promise<string[]> => ui.card('Processes').locator('strong').allTextContents();

  test('a double click adds one node, and the cluster starts again after its removal', async () => {
    const flags = ['--postgres=off', '--auth=off', `--data=${join(folder, 'removal')}`];
    const first = await up('--nodes=1', ...flags);
    ui = await ConsolePage.open(browser, `${first.url}#/try`);
    await ui.button('Add a node').dblclick({ delay: 100 });
    await ui.shows('Processes', 'node-2 Running');
    expect(await processes()).toEqual(['node-1', 'node-2']);
    await ui.goTo('Manage');
    await ui.act('Remove: node-2', { 'to confirm': 'node-2' });
    await first.command.printed(/node-2 ended/);
    await ui.goTo('Try a failure');
    await expect.poll(processes, SLOW).toEqual(['node-1']);
    await stop(first.command);

    const second = await up('--nodes=1', ...flags);
    await stop(second.command);

    // As when the node was down during its removal, or release 0.6 ran then.
    const marker = join(folder, 'removal', 'cluster.json');
    await writeFile(marker, '{"format":1,"nodes":2}');
    const third = await up(...flags);
    expect(third.command.stdout).toMatch(/^ready 1 node /m);
    expect(JSON.parse(await readFile(marker, 'utf8')).removed).toEqual([2]);
    await ui.page.reload();
    await ui.button('Add a node').click();
    await ui.shows('Processes', 'node-3 Running');
    await stop(third.command);
  });

  test.runIf(nodesFindPostgres)('what has changed nothing is not told as a change', async () => {
    const { command, url } = await up('--nodes=1', '--postgres=on');
    ui = await ConsolePage.open(browser, `${url}#/manage`);
    const outcomeOf = async (...asked: Parameters<ConsolePage['submit']>) => {
      await ui.submit(...asked);
      const outcome = await ui.page.getByRole('dialog').locator('.notice').textContent();
      await ui.button('Close').click();
      return outcome;
    };
    await ui.act('Add a user', { Name: 'anna', 'New password': 'first' });
    expect(await outcomeOf('Roles: anna', { Change: { choice: 'revoke' } })).toMatch(/^Nothing was changed/);
    expect(await outcomeOf('Change a setting', { Setting: 'no_such' })).toMatch(/^Nothing was changed/);
    await ui.act('Change a setting', { Setting: 'work_mem', Value: '9MB' });
    expect(await outcomeOf('Change a setting', { Setting: 'Work_Mem' })).toBe('Work_Mem is changed.');
    await stop(command);
  });

  test.runIf(nodesFindPostgres)(
    'a blocking transaction is a warning, has a client, and its end is no failure',
    async () => {
      const { command, url } = await up('--nodes=1', '--postgres=on');
      const begin = async (application_name: string) => {
        const login = { user: 'postgres', password: 'postgres', application_name };
        const client = new pg.Client({ host: new URL(url).hostname, port: ports.postgres, ...login });
        client.on('error', () => undefined);
        onTestFinished(() => client.end());
        await client.connect();
        await client.query('BEGIN');
        return { client, pid: (await client.query('SELECT pg_backend_pid() AS pid')).rows[0].pid };
      };
      const [holder, waiter] = [await begin('billing'), await begin('reports')];
      await holder.client.query('SELECT pg_advisory_xact_lock(1)');
      const waited = waiter.client.query('SELECT pg_advisory_xact_lock(1)').catch(({ code }) => code);
      ui = await ConsolePage.open(browser, url);
      await ui.shows('Health', /Warnings.*The transaction of postgres .* is idle/);
      await ui.goTo('Diagnostics');
      await ui.shows('Long SQL transactions', `blocks pid ${waiter.pid}billing, 127.0.0.1`);
      await ui.shows('Long SQL transactions', `waits for pid ${holder.pid}reports, 127.0.0.1`);
      await ui.expectAccessible();
      for (const { pid } of [waiter, holder]) await ui.act(`End: pid ${pid}`, { 'to confirm': 'end' });
      expect(await waited).toBe('57P01');
      const metrics = await (await fetch(`${url}metrics`)).text();
      expect(/door="postgres",class="unavailable".* (\d+)/.exec(metrics)?.[1]).toBe('0');
      await stop(command);
    },
  );

  test('a new superuser needs no reload, and who changes their own password is told to log in again', async () => {
    const { command, url } = await up('--nodes=1', '--postgres=off');
    const change = async (body: object) =>
      expect((await fetch(`${url}api/users`, { method: 'POST', body: JSON.stringify(body) })).status).toBe(200);
    await change({ do: 'add', name: 'anna', password: 'first' });
    ui = await ConsolePage.open(browser, `${url}#/manage`);
    await ui.button('Log in').click();
    await ui.logIn('anna', 'first');
    const locked = ui.page.getByText('anna is not a superuser, and can look');
    await locked.waitFor();
    await change({ do: 'grant', name: 'anna', role: 'folkmoot' });
    await locked.waitFor({ state: 'detached' });
    await ui.submit('Password: anna', { 'New password': 'second' });
    await ui.page.getByText('Your password is changed').waitFor();
    await ui.button('Log in').click();
    await ui.logIn('anna', 'second');
    await ui.button('Log out anna').waitFor();
    await change({ do: 'passwd', name: 'anna', password: 'third' });
    await ui.page.getByText('Your log-in has ended').waitFor();
    await stop(command);
  });

  test('a node that is cut off does not say what the others lead', async () => {
    const { command, url } = await up('--nodes=3', '--postgres=off', '--auth=off');
    ui = await ConsolePage.open(browser, `${url}#/try`);
    await ui.button('Cut off: node-1').click();
    await ui.shows('Processes', 'node-2 RunningWhat it leads is unknown here');
    await ui.button('Reconnect: node-1').click();
    await ui.shows('Processes', 'node-2 RunningLeads');
    await stop(command);
  });
});

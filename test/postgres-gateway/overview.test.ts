/** What `doctor`, the metrics and the console say about the readers and slots of a further group. */
import type { ClusterNode } from 'folkmoot/testing';
import { expect, onTestFinished, test } from 'vitest';
import { ConsolePage, launchBrowser, needsChromium } from '../support/browser.ts';
import { createCalmCluster } from '../support/calm.ts';
import { useLogicalDecoding } from '../support/logical-consumer.ts';
import { commandAt, SETTLE_MS, untilAllWhole, valueIn } from '../support/postgres-groups.ts';
import { CHROMIUM, hasPostgres, needsPostgres } from '../support/probes.ts';

test.skipIf(!hasPostgres || CHROMIUM === undefined)(
  `a further group is shown${needsPostgres}${needsChromium}`,
  async () => {
    const cluster = await createCalmCluster({
      nodes: 4,
      tablets: 1,
      options: { postgres: 'on' },
      startTimeout_ms: SETTLE_MS,
    });
    onTestFinished(() => cluster.close());
    await untilAllWhole(cluster);
    await useLogicalDecoding(cluster);
    await untilAllWhole(cluster);
    const node = cluster.nodes[0] as ClusterNode;
    const url = `http://${node.host}:${node.ports.admin}/`;
    const run = async (...words: string[]) => expect(await commandAt(node, ...words)).toMatchObject({ code: 0 });
    const doctor = async () => (await commandAt(node, 'doctor')).stdout;
    const metrics = async () => (await fetch(`${url}metrics`)).text();
    const hasMetric = (name: string, label: string, value: string) =>
      expect.poll(metrics).toMatch(new RegExp(`^folkmoot_postgres_${name}\\{.*${label}.*\\} ${value}$`, 'm'));

    await run('pg', 'groups', 'add');
    await untilAllWhole(cluster);
    await run('pg', 'readers', '2', '--group=2');
    await valueIn(node, 'postgres@2', "SELECT FROM pg_create_logical_replication_slot('changes', 'test_decoding')");
    await hasMetric('group_readers', 'group="2"', '1');
    await hasMetric('group_readers_wanted', 'group="2"', '2');
    await hasMetric('group_lag_bytes', 'group="2".*server=', '\\d+');
    await hasMetric('slot_copies', 'slot="changes@2"', '0');
    await expect.poll(doctor).toMatch(/Group 2: .* 1 of the 2 readers.*Group 2: the replication slot changes is on 0/s);
    const browser = await launchBrowser();
    onTestFinished(() => browser.close());
    const ui = await ConsolePage.open(browser, url);
    const shows = (text: RegExp) => expect.poll(() => ui.page.locator('body').textContent()).toMatch(text);
    await shows(/group 1.*group 2.*Readers: 1 of 2.*reader.*changesidle/);

    await run('pg', 'switchover', '--group=2', '--force');
    await hasMetric('group_slots_lost', 'group="2"', '1');
    await expect.poll(doctor).toContain('Group 2: the replication slot changes was lost');
    await shows(/group 2.*Slots lost with a primary: changes/);
    await ui.goTo('History');
    await shows(/\(group 2\) became the primary/);
    expect(ui.problems).toEqual([]);
  },
);

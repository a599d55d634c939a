import { PassThrough } from 'node:stream';
import { expect, test } from 'vitest';
import type { ServerState } from '../../server/local-server.ts';
import { StandbyAdmission } from './standby-admission.ts';

function setUp(state: ServerState) {
  const server = { state };
  const cascading = new Set<number>();
  const joined: number[] = [];
  const admission = new StandbyAdmission(server, (node) => cascading.has(node));
  const arrive = (node: number): PassThrough => {
    const stream = new PassThrough();
    admission.admit(node, stream, () => joined.push(node));
    return stream;
  };
  const become = (next: ServerState): void => {
    server.state = next;
    admission.look();
  };
  return { admission, cascading, joined, arrive, become };
}

test('nobody is led to a server that starts or is a standby, until it is primary', () => {
  const { joined, arrive, become } = setUp('starting');
  arrive(2);
  arrive(3).destroy(new Error('the tunnel was lost'));
  become('standby');
  expect(joined).toEqual([]);
  become('primary');
  expect(joined).toEqual([2]);
});

test('one that may follow before the promotion is led once, and stays when that is complete', () => {
  const { admission, cascading, joined, arrive, become } = setUp('standby');
  const stream = arrive(2);
  arrive(3);
  cascading.add(2);
  admission.look();
  expect(joined).toEqual([2]);
  cascading.clear();
  become('primary');
  expect(joined).toEqual([2, 3]);
  expect(stream.destroyed).toBe(false);
});

test('it is cut off when the promotion comes to nothing', () => {
  const { admission, cascading, arrive } = setUp('standby');
  cascading.add(2);
  const stream = arrive(2);
  cascading.clear();
  admission.look();
  expect(stream.destroyed).toBe(true);
});

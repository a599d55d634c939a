import { expect, test } from 'vitest';
import { NO_PORTS } from '../../base/ports.ts';
import { type ClusterRecord, EMPTY_METADATA, type NodeRecord } from '../metadata/metadata.ts';
import { admit } from './admission.ts';
import { decodeRequest, encode, type JoinRequest } from './cluster-messages.ts';

function requestOf(name: string, peer: number, fields: Partial<JoinRequest> = {}): JoinRequest {
  const ports = { ...NO_PORTS, peer };
  return { type: 'join', version: 6, token: name, redisId: '', name, host: 'h', zone: '', ports, ...fields };
}

const NODES: NodeRecord[] = [
  { ...requestOf('a', 1), id: 1 },
  { ...requestOf('a/2', 2), id: 2, sibling: { machine: 1, number: 2 } },
  { ...requestOf('b', 3), id: 3, leaving: true },
];

function admitted(request: JoinRequest): NodeRecord {
  const cluster = { version: 6, nextNode: 4, initialMembers: [] } as unknown as ClusterRecord;
  return admit({ ...EMPTY_METADATA, nodes: new Map(NODES.map((node) => [node.id, node])) }, cluster, request);
}

test('a further process joins its machine, and finds itself when it asks again', () => {
  const sibling = { machine: 1, number: 3 };
  expect(admitted(requestOf('a/3', 9, { sibling }))).toMatchObject({ id: 4, sibling });
  expect(admitted(requestOf('a/2', 2, { sibling: { machine: 1, number: 2 } })).id).toBe(2);
});

test.each([
  [7, 2, 'node 7 is no member'],
  [2, 3, 'not the first process'],
  [3, 2, 'b is being removed'],
  [1, 2, 'remove it first with "folkmoot remove a/2"'],
])('on machine %i, process %i is refused: %s', (machine, number, text) => {
  expect(() => admitted(requestOf('new', 9, { sibling: { machine, number } }))).toThrow(text);
});

test('of a machine with one process, the record says nothing of processes', () => {
  expect(JSON.stringify(admitted(requestOf('c', 9)))).not.toMatch(/processes|sibling/);
});

test.each([
  { sibling: null },
  { sibling: { machine: 0, number: 2 } },
  { sibling: { machine: 1, number: 1 } },
  { sibling: { machine: 1, number: 33 } },
  { sibling: { machine: 1, number: 2 }, processes: 2 },
  { processes: '2' },
  { processes: 2.5 },
])('a request with %j is none', (fields) => {
  expect(decodeRequest(encode(requestOf('c', 9, fields as Partial<JoinRequest>)))).toBeNull();
});

/** Faults that tests put into a node that was started with `--faults`. */
import { FolkmootError } from '../base/errors.ts';
import { isId, json, type Route } from './route.ts';

const DELAY_MS_MAX = 60_000;

export const FAULT_ROUTES: readonly Route[] = [
  {
    method: 'POST',
    access: 'superuser',
    path: '/api/faults/block',
    summary:
      '`{"nodes": [2], "deafTo": [3]}`: until told otherwise, exchanges nothing with nodes, and loses what those in deafTo send.',
    faultInjection: true,
    answer: (source, request) => {
      const { nodes, deafTo = [] } = request.body;
      for (const [name, list] of Object.entries({ nodes, deafTo })) {
        if (Array.isArray(list) && list.every(isId)) continue;
        throw new FolkmootError('BAD_REQUEST', `"${name}" is not a list of node ids`, 'Send {"nodes": [2, 3]}.');
      }
      source.block(nodes as number[], deafTo as number[]);
      return json(200, { blocked: nodes, deafTo });
    },
  },
  {
    method: 'POST',
    access: 'superuser',
    path: '/api/faults/clock',
    summary: '`{"by_ms": -5000}`: the wall clock of the node jumps, forward or back.',
    faultInjection: true,
    answer: (source, request) => {
      const { by_ms } = request.body;
      if (!Number.isSafeInteger(by_ms)) {
        throw new FolkmootError('BAD_REQUEST', '"by_ms" is not a whole number', 'Send {"by_ms": 5000}.');
      }
      source.shiftClock(by_ms as number);
      return json(200, { by_ms });
    },
  },
  {
    method: 'POST',
    access: 'superuser',
    path: '/api/faults/disk',
    summary: '`{"full": true}`: the node finds no room on its disk, until `false` or a restart.',
    faultInjection: true,
    answer: (source, { body: { full } }) => {
      if (typeof full !== 'boolean') {
        throw new FolkmootError('BAD_REQUEST', '"full" is neither true nor false', 'Send {"full": true}.');
      }
      source.setDiskFull(full);
      return json(200, { full });
    },
  },
  {
    method: 'POST',
    access: 'superuser',
    path: '/api/faults/slow-disk',
    summary: '`{"delay_ms": 400}`: each sync of the log takes so much longer, until 0 or a restart.',
    faultInjection: true,
    answer: (source, { body }) => {
      const delay_ms = numberUpTo(DELAY_MS_MAX, 'delay_ms', body['delay_ms']);
      source.slowDisk(delay_ms);
      return json(200, { delay_ms });
    },
  },
  {
    method: 'POST',
    access: 'superuser',
    path: '/api/faults/packet-loss',
    summary: '`{"share": 0.2}`: this share of the packets from other nodes is lost, until 0 or a restart.',
    faultInjection: true,
    answer: (source, { body }) => {
      const share = numberUpTo(1, 'share', body['share']);
      source.dropPackets(share);
      return json(200, { share });
    },
  },
  {
    method: 'POST',
    access: 'superuser',
    path: '/api/faults/delay',
    summary:
      '`{"node": 2, "roundTrip_ms": 40}`: a round trip to that node takes so much longer, until 0 or a restart. Tell both ends.',
    faultInjection: true,
    answer: (source, { body }) => {
      const { node } = body;
      if (!isId(node)) throw new FolkmootError('BAD_REQUEST', '"node" is not a node id', 'Send {"node": 2}.');
      const roundTrip_ms = numberUpTo(DELAY_MS_MAX, 'roundTrip_ms', body['roundTrip_ms']);
      source.delayLink(node, roundTrip_ms);
      return json(200, { node, roundTrip_ms });
    },
  },
];

function numberUpTo(most: number, name: string, value: unknown): number {
  if (typeof value === 'number' && value >= 0 && value <= most) return value;
  throw new FolkmootError('BAD_REQUEST', `"${name}" is not a number from 0 to ${most}`, 'Send 0 to end the fault.');
}

import { expect, test } from 'vitest';
import { type Refusal, refusalOf } from './s3-answers.ts';
import { correctedRoute } from './s3-route.ts';

const NORTH = { 'x-amz-bucket-region': 'eu-north-1' };

test.each([
  ['https://s3.amazonaws.com', NORTH, 'https://s3.eu-north-1.amazonaws.com'],
  ['https://s3.dualstack.us-east-1.amazonaws.com', NORTH, 'https://s3.dualstack.eu-north-1.amazonaws.com'],
  [
    'https://s3.amazonaws.com',
    { location: 'http://b.s3-eu-west-1.amazonaws.com/k' },
    'https://s3.eu-west-1.amazonaws.com',
  ],
  ['https://s3.example.com', { location: 'https://b.s3.eu-west-1.amazonaws.com/k' }, 'https://s3.example.com'],
  ['https://s3.amazonaws.com.example.com', NORTH, 'https://s3.amazonaws.com.example.com'],
  [
    'https://bucket.vpce-1.s3.us-east-1.vpce.amazonaws.com',
    NORTH,
    'https://bucket.vpce-1.s3.us-east-1.vpce.amazonaws.com',
  ],
  ['https://s3.amazonaws.com', { 'x-amz-bucket-region': 'compute-1' }, 'https://s3.amazonaws.com'],
  ['https://s3.amazonaws.com', { 'x-amz-bucket-region': 'example.com/' }, undefined],
  ['https://s3.amazonaws.com', { location: 'https://example.com/k' }, undefined],
])('from %s a redirect with %j leads to %s', (endpoint, headers, expected) => {
  const refusal = refusalOf({ $response: { statusCode: 307, headers } }, []);
  const route = correctedRoute({ endpoint, region: 'us-east-1' }, refusal as Refusal);
  expect(route?.endpoint).toBe(expected);
});

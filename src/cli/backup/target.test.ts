import { expect, test } from 'vitest';
import type { OptionValues } from '../../base/options.ts';
import { repositoryOptionsOf, standbyRepositoryOptionsOf, targetNameOf } from './target.ts';

const SERVER = { 's3-endpoint': 'https://s3.example.com', 's3-region': 'east', 's3-credentials-command': 'keys' };
const KMS = { 's3-encryption': 'aws:kms', 's3-kms-key': 'own' };

const optionsWith = (more: object) => ({ ...SERVER, ...more }) as OptionValues;

test.each([
  [KMS, { credentialsCommand: 'keys', encryption: { method: 'aws:kms', kmsKey: 'own' } }],
  [{ ...KMS, 'standby-s3-kms-key': 'other' }, { encryption: { method: 'aws:kms', kmsKey: 'other' } }],
  [{ ...KMS, 'standby-s3-encryption': 'AES256' }, { encryption: { method: 'AES256', kmsKey: undefined } }],
  [{ ...KMS, 'standby-s3-encryption': 'none' }, { encryption: undefined }],
  [{ 'standby-s3-credentials-command': 'other' }, { credentialsCommand: 'other' }],
])('a standby with %j uses %j', async (options, expected) => {
  expect((await standbyRepositoryOptionsOf('s3://b', optionsWith(options))).s3).toMatchObject(expected);
});

test.each([
  { 's3-encryption': 'kms' },
  { 's3-kms-key': 'own' },
  { ...KMS, 's3-encryption': 'AES256' },
  { 's3-access-key': 'a' },
])('%j is refused', (options) =>
  expect(repositoryOptionsOf('s3://b', optionsWith(options))).rejects.toMatchObject({ code: 'OPTION_INVALID' }),
);

test('the path of an endpoint tells targets apart, and a slash at its end does not', () => {
  const endpoints = ['https://h/', 'https://h/a/'].map((endpoint) => targetNameOf('s3://b', endpoint).endpoint);
  expect(endpoints).toEqual(['https://h', 'https://h/a']);
});

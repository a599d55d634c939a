import { expect, test } from 'vitest';
import { freePorts } from '../support/ports.ts';

test('ports that were handed out and are not in use yet are not handed out again', async () => {
  const blocks = await Promise.all(Array.from({ length: 60 }, freePorts));
  const ports = blocks.flatMap((block) => Object.values(block));
  expect(new Set(ports).size).toBe(ports.length);
});

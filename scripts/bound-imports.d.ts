import type { Plugin } from 'vitest/config';

export function boundImports(): Plugin;
export function bindImports(code: string, variables: ReadonlySet<string>): string;

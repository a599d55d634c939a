export const RELEASES: Readonly<Record<'0.1' | '0.2' | '0.3' | '0.4' | '0.5' | '0.6', string>>;
export function buildCommit(name: string): Promise<string>;

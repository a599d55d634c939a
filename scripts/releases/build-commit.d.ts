export const LAST_RELEASE: string;
export function buildCommit(name: string): Promise<string>;

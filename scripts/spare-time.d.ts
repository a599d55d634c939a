export function setIdle(pid: number, isIdle: boolean): void;

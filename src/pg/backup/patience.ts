/** The outcome of `work`, or null if it takes longer than that. The work goes on either way. */
export function within<Result>(patience_ms: number, work: Promise<Result>): Promise<Result | null> {
  return new Promise((resolve, reject) => {
    const timer = setTimeout(resolve, patience_ms, null);
    void work.then(resolve, reject).finally(() => clearTimeout(timer));
  });
}

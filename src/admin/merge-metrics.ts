/** Joins the metrics of a machine's processes. Prometheus wants the samples of a metric together, under one HELP and one TYPE line. */

/** The label `node` tells the processes' samples apart. */
export function mergeMetrics(texts: readonly string[]): string {
  const families = new Map<string, { comments: Set<string>; samples: string[] }>();
  for (const text of texts) {
    let family = { comments: new Set<string>(), samples: [] as string[] };
    for (const line of text.split('\n')) {
      const name = /^# (?:HELP|TYPE) (\S+)/.exec(line)?.[1];
      if (name !== undefined) {
        family = families.get(name) ?? { comments: new Set(), samples: [] };
        families.set(name, family);
        family.comments.add(line);
      } else if (line !== '') family.samples.push(line);
    }
  }
  return [...families.values()].map(({ comments, samples }) => `${[...comments, ...samples].join('\n')}\n`).join('\n');
}

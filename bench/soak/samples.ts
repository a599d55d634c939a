/** The series of a soak run, and their drift. */
import type { Machine } from '../measure/machine.ts';
import { sum } from '../statistics.ts';

export type Reading = readonly [panel: string, series: string, value: number];

interface Run {
  readonly machine: Machine;
  readonly load: number;
  /** Between two samples. */
  readonly step_s: number;
}

export class Samples {
  readonly run: Run;
  readonly panels = new Map<string, Map<string, number[]>>();
  count = 0;

  constructor(run: Run) {
    this.run = run;
  }

  /** A series that begins late was 0 before. */
  add(readings: readonly Reading[]): void {
    for (const [title, name, value] of readings) {
      const panel = this.panels.get(title) ?? new Map<string, number[]>();
      const values = panel.get(name) ?? Array<number>(this.count).fill(0);
      this.panels.set(title, panel.set(name, [...values, rounded(value)]));
    }
    this.count += 1;
  }

  /** One line for each series. */
  json(): string {
    const lines = this.#series().map((series) => JSON.stringify(series));
    return `{"run":${JSON.stringify(this.run)},"series":[\n${lines.join(',\n')}\n]}\n`;
  }

  table(): string {
    const lines = this.#series().map(({ panel, name, values }) => {
      const figures = [meanOfQuarter(values, 2), meanOfQuarter(values, 4), Math.max(...values)].map(rounded);
      return `| ${panel}: ${name} | ${figures.join(' | ')} | ${driftText(values)} |`;
    });
    return ['| series | second quarter | last quarter | highest | drift |', '|---|---:|---:|---:|---:|', ...lines].join(
      '\n',
    );
  }

  #series(): { panel: string; name: string; values: number[] }[] {
    return [...this.panels].flatMap(([panel, series]) =>
      [...series].map(([name, values]) => ({ panel, name, values })),
    );
  }
}

/** The mean of the last quarter over that of the second; a dash where that is 0. */
export function driftText(values: readonly number[]): string {
  const drift = meanOfQuarter(values, 4) / meanOfQuarter(values, 2);
  return Number.isFinite(drift) ? drift.toFixed(2) : '–';
}

function meanOfQuarter(values: readonly number[], quarter: number): number {
  const part = values.slice(((quarter - 1) * values.length) / 4, (quarter * values.length) / 4);
  return sum(part) / part.length;
}

export function rounded(value: number): number {
  return Number(value.toPrecision(3));
}

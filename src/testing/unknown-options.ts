/** Names that `createCluster` does not know. They get a warning and no error, since programs that have them run today. */
import { nearest } from '../base/option-values.ts';
import { optionsOf } from '../base/options.ts';

export function unknownOptionWarnings(given: object, known: readonly string[]): string[] {
  const ofNodes: string[] = optionsOf('start').map(([name]) => name);
  return Object.keys(given)
    .filter((name) => !known.includes(name))
    .map((name) => {
      const flag = name.replace(/_|(?=[A-Z])/g, '-').toLowerCase();
      const near = nearest(name, known);
      const text = `createCluster ignores the unknown option "${name}".`;
      if (near !== undefined) return `${text} Did you mean "${near}"?`;
      return ofNodes.includes(flag) ? `${text} Did you mean { options: { '${flag}': ... } }?` : text;
    });
}

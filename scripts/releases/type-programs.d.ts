export function compilePrograms(
  released: string,
  current: string,
): { readonly programs: readonly string[]; readonly broken: Readonly<Record<string, string>> };

// Compiles, against this build, the programs that users could write with each type that a release exported:
//
//   reads T     a value that this build gives is used as the release described it
//   makes T     a value that was made as the release described it is given to this build
//   lists T     of a table, whose fields all have one type: the program has an entry for each key, and indexes by any
//
// Of functions, classes and constants there is only `reads typeof T`.
import ts from 'typescript';
import { ENTRIES } from './type-facts.js';

const OPTIONS = { strict: true, exactOptionalPropertyTypes: true, module: ts.ModuleKind.NodeNext, types: ['node'] };
/** The declarations of the language and of Node.js are most of every program, and are parsed once. */
const parsed = new Map();

/**
 * @param {string} released The folder of the built release.
 * @param {string} current That of this build.
 * @returns {{ programs: string[], broken: Record<string, string> }} All names, and the compiler's message for those that fail.
 */
export function compilePrograms(released, current) {
  const programs = Object.values(ENTRIES).flatMap((entry) => programsOf(released, current, entry));
  const path = `${current}/programs-of-release.mts`;
  const program = publicProgram([released, current], [path], { [path]: programs.map(({ text }) => text).join('\n') });
  const source = program.getSourceFile(path);
  const broken = {};
  for (const { start, messageText } of [
    ...program.getSyntacticDiagnostics(source),
    ...program.getSemanticDiagnostics(source),
  ]) {
    const { name } = programs[source.getLineAndCharacterOfPosition(start).line];
    broken[name] = ts.flattenDiagnosticMessageText(messageText, '\n');
  }
  return { programs: programs.map(({ name }) => name), broken };
}

/** Each is one line. */
function programsOf(released, current, entry) {
  const file = `${released}/dist/${entry}.d.ts`;
  const program = publicProgram([released], [file]);
  const checker = program.getTypeChecker();
  const gives = (name, from, to) => ({ name, text: `(value: ${from}): ${to} => value;` });
  return checker.getExportsOfModule(checker.getSymbolAtLocation(program.getSourceFile(file))).flatMap((alias) => {
    const { name } = alias;
    const symbol = checker.getAliasedSymbol(alias);
    const [old, now] = [released, current].map(
      (root) => `import(${JSON.stringify(`${root}/dist/${entry}.js`)}).${name}`,
    );
    // The texts of errors may change.
    if (name === 'ERRORS') return [];
    if (symbol.flags & ts.SymbolFlags.Value) return [gives(`reads typeof ${name}`, `typeof ${now}`, `typeof ${old}`)];
    const parameters = symbol.declarations[0].typeParameters?.map((_, at) => `{ parameter${at}: string }`);
    const [before, after] = [old, now].map((type) => (parameters ? `${type}<${parameters}>` : type));
    const both = [gives(`reads ${name}`, after, before), gives(`makes ${name}`, before, after)];
    if (!isTable(checker, checker.getDeclaredTypeOfSymbol(symbol))) return both;
    return [
      ...both,
      gives(`lists ${name}`, `Record<keyof ${before}, string>`, `Record<keyof ${after}, string>`),
      gives(`lists ${name}`, `${after}[keyof ${after}]`, `${before}[keyof ${before}]`),
    ];
  });
}

function isTable(checker, type) {
  if (type.isUnion()) return false;
  const fields = type.getProperties().map((field) => checker.getNonNullableType(checker.getTypeOfSymbol(field)));
  return fields.length > 2 && new Set(fields).size === 1;
}

/** A program in which the declarations below `roots` have only what users can rely on. `texts`: files that are not on disk. */
function publicProgram(roots, files, texts = {}) {
  const host = ts.createCompilerHost(OPTIONS);
  const { readFile, getSourceFile } = host;
  host.getSourceFile = (path, ...rest) => {
    if (!path.includes('/node_modules/')) return getSourceFile(path, ...rest);
    if (!parsed.has(path)) parsed.set(path, getSourceFile(path, ...rest));
    return parsed.get(path);
  };
  host.readFile = (path) => {
    const text = texts[path] ?? readFile(path);
    const isOurs = path.endsWith('.d.ts') && roots.some((root) => path.startsWith(`${root}/dist/`));
    return isOurs ? publicPartOf(text) : text;
  };
  return ts.createProgram(files, OPTIONS, host);
}

/** Private fields would make the classes of two builds unrelated. New error codes are no break, so the codes are left open. */
function publicPartOf(text) {
  return text.replace(/^ *(#private|private .*);$/gm, '').replace(/^(export type ErrorCode =).*$/m, '$1 string;');
}

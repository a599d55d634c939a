// The exported types of a built package as lines, such that a compatible change only adds some:
//
//   type NodeStatus.id: number      one line for each member of a union
//   type Node.transfer(1): number   the second parameter; `()` is the result
//   type Node.transfer takes 2      one line for each number of arguments that it accepts
import ts from 'typescript';

export const ENTRIES = { folkmoot: 'index', 'folkmoot/testing': 'testing/index' };
/** Below an export. Types that are exported themselves have lines of their own. */
const DEPTH_MAX = 3;

/** `spellsOut`: exported types are also described where they are used, as a release did that had not exported them yet. */
export function typeFacts(root, spellsOut) {
  const files = Object.values(ENTRIES).map((entry) => `${root}/dist/${entry}.d.ts`);
  const program = ts.createProgram(files, { strict: true, module: ts.ModuleKind.NodeNext, types: ['node'] });
  const checker = program.getTypeChecker();
  const facts = [];
  const exported = new Map();
  for (const [at, entry] of Object.keys(ENTRIES).entries()) {
    for (const alias of checker.getExportsOfModule(checker.getSymbolAtLocation(program.getSourceFile(files[at])))) {
      facts.push(`export ${alias.name} from ${entry}`);
      exported.set(checker.getAliasedSymbol(alias), alias.name);
    }
  }
  for (const [symbol, name] of exported) {
    if (symbol.flags & ts.SymbolFlags.Type) describe(name, checker.getDeclaredTypeOfSymbol(symbol), 0);
    // The texts of errors may change; their codes are the lines of ErrorCode.
    if (symbol.flags & ts.SymbolFlags.Value && name !== 'ERRORS') describe(name, checker.getTypeOfSymbol(symbol), 0);
  }
  return facts;

  function describe(path, type, depth) {
    const name = depth > 0 ? exported.get(type.aliasSymbol ?? type.symbol) : undefined;
    if (name !== undefined) facts.push(`type ${path}: ${name}`);
    if (name !== undefined && !spellsOut) return;
    if (type.isUnion()) for (const member of type.types) describe(path, member, depth);
    else if (checker.isArrayType(type)) describe(`${path}[]`, checker.getTypeArguments(type)[0], depth);
    else if (type.symbol?.name === 'Promise') describe(`${path}.then`, checker.getTypeArguments(type)[0], depth);
    else if (checker.isTupleType(type)) facts.push(`type ${path}: tuple`);
    else if (!(type.flags & ts.TypeFlags.StructuredType)) facts.push(`type ${path}: ${checker.typeToString(type)}`);
    else if (depth >= DEPTH_MAX || (depth > 0 && isOpaque(type))) facts.push(`type ${path}: object`);
    else describeMembers(path, type, depth + 1);
  }

  function describeMembers(path, type, depth) {
    for (const signature of [...type.getCallSignatures(), ...type.getConstructSignatures()]) {
      const { parameters, minArgumentCount } = signature;
      for (let count = minArgumentCount; count <= parameters.length; count += 1)
        facts.push(`type ${path} takes ${count}`);
      for (const [at, parameter] of parameters.entries())
        describe(`${path}(${at})`, checker.getTypeOfSymbol(parameter), depth);
      describe(`${path}()`, signature.getReturnType(), depth);
    }
    for (const property of type.getProperties()) {
      if (/^(#|prototype$)/.test(property.name) || isForeign(property)) continue;
      describe(`${path}.${property.name.replace(/@\d+$/, '')}`, checker.getTypeOfSymbol(property), depth);
    }
  }
}

/** A class that is not exported, or an interface of Node.js or of the language. */
function isOpaque({ symbol }) {
  if (symbol === undefined) return false;
  return Boolean(symbol.flags & ts.SymbolFlags.Class || (symbol.flags & ts.SymbolFlags.Interface && isForeign(symbol)));
}

function isForeign(symbol) {
  return symbol.declarations?.[0]?.getSourceFile().fileName.includes('/node_modules/') === true;
}

/** The tokens that are constants by themselves. */
import type { Constant, ConstantType } from './ast.ts';
import type { TokenKind } from './lexer.ts';

export function isLiteralKind(kind: TokenKind): kind is ConstantType {
  switch (kind) {
    case 'string':
    case 'integer':
    case 'float':
    case 'boolean':
    case 'duration':
    case 'uuid':
    case 'hex':
      return true;
    default:
      return false;
  }
}

/** `text`: what the token says. */
export function constantOfToken(type: ConstantType, text: string): Constant {
  const hasNoCase = type === 'boolean' || type === 'uuid' || type === 'hex';
  return { kind: 'constant', type, text: hasNoCase ? text.toLowerCase() : text };
}

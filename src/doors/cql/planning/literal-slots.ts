/**
 * Lets one plan serve all texts of a shape (language/shape.ts). A literal that is a value by itself, or a part of a collection of
 * literals, is planned as a slot, which each text fills. Any other one can decide which function is called, so a text has to repeat it.
 */
import type { Constant, Term } from '../language/ast.ts';
import type { Shape } from '../language/shape.ts';
import type { Cell } from '../types/composite.ts';
import type { DataType } from '../types/data-type.ts';
import { ConstantExpression, constantCell } from '../types/expressions/constants.ts';
import type { Expression } from '../types/expressions/expression.ts';
import { Evaluable, type Evaluation, type Receiver, type Value } from '../types/value.ts';

interface Slot {
  /** Its place among the literals of the shape. */
  readonly literal: number;
  readonly receiver: Receiver;
}

export class LiteralSlots {
  readonly #slots: Slot[] = [];
  /** By the place of each literal: the text that it must have, or undefined for one with a slot. */
  readonly #repeated: (string | undefined)[];
  readonly #literals = new Map<Constant, number>();
  readonly #markerCount: number;

  /** `constants`: those of the syntax tree, by the indexes of their tokens. */
  constructor({ literals, places }: Shape, constants: ReadonlyMap<number, Constant>, markerCount: number) {
    this.#repeated = literals.map(({ text }) => text);
    this.#markerCount = markerCount;
    for (const [literal, place] of places.entries()) {
      const constant = constants.get(place);
      if (constant !== undefined) this.#literals.set(constant, literal);
    }
  }

  /** What stands for a constant of a term that `isLiteral`. */
  readonly expressionOf = (constant: Constant): Expression => {
    const literal = this.#literals.get(constant);
    if (literal === undefined) return new ConstantExpression(constant);
    return new SlotExpression(constant, (receiver) => {
      this.#repeated[literal] = undefined;
      return this.#markerCount + this.#slots.push({ literal, receiver }) - 1;
    });
  };

  /** The values that follow those of the markers. Undefined if the plan is not for these literals. Throws for one that is not valid. */
  valuesOf(literals: readonly Constant[]): Cell[] | undefined {
    const isForThem = this.#repeated.every((text, at) => text === undefined || text === literals[at]?.text);
    if (!isForThem) return undefined;
    return this.#slots.map(({ literal, receiver }) => constantCell(literals[literal] as Constant, receiver));
  }
}

/** Whether it has nothing but constants and nulls in it. */
export function isLiteral(term: Term): boolean {
  switch (term.kind) {
    case 'constant':
    case 'null':
      return true;
    case 'list':
    case 'set':
    case 'tuple':
      return term.items.every(isLiteral);
    case 'map':
      return term.entries.every(([key, value]) => isLiteral(key) && isLiteral(value));
    case 'userType':
      return term.fields.every(([, value]) => isLiteral(value));
    default:
      return false;
  }
}

class SlotExpression extends ConstantExpression {
  readonly #claim: (receiver: Receiver) => number;

  constructor(constant: Constant, claim: (receiver: Receiver) => number) {
    super(constant);
    this.#claim = claim;
  }

  override prepare(receiver: Receiver): Evaluable {
    return new SlotValue(receiver.type, this.#claim(receiver));
  }
}

/** Unlike the value of a marker, it was checked when it was made. */
class SlotValue extends Evaluable {
  override readonly isConstant = false;
  override readonly type: DataType;
  readonly #index: number;

  constructor(type: DataType, index: number) {
    super();
    this.type = type;
    this.#index = index;
  }

  override evaluate({ bound }: Evaluation): Value {
    return bound[this.#index] as Value;
  }
}

/** Forwarded commands whose replies were lost, on the node of their client, until a leader has said what became of them. */
import { Ending } from '../../common/leader-operation.ts';
import type { Topology } from '../execution/topology.ts';
import type { Step } from '../order/step.ts';
import type { ReplyHolder } from '../protocol/reply-writer.ts';
import type { DoorStatistics } from '../stats/statistics.ts';
import { type Departure, isProvenAbsent, machineWall_ms } from './absence.ts';
import { type Answer, decodeAnswer, Inquiry, type InquiryContext } from './inquiry.ts';
import { recordedReplies } from './run-receipts.ts';

type LostStep = Pick<Step, 'slot' | 'term'> & ReplyHolder;

/** A run whose leader records receipts. */
export type NumberedRun = Departure & { readonly number: number };

interface Lost<S> {
  readonly step: S;
  readonly run: NumberedRun;
  readonly index: number;
}

interface LostContext extends InquiryContext {
  readonly topology: Topology;
  readonly statistics: DoorStatistics;
}

export class LostReplies<S extends LostStep> {
  readonly #context: LostContext;
  readonly #end: (step: S, ending: number) => void;
  #gathered: Lost<S>[] = [];

  /** `end`: with `done`, the step has its reply. Otherwise the ending is `notExecuted` or `unknown`. */
  constructor(context: LostContext, end: (step: S, ending: number) => void) {
    this.#context = context;
    this.#end = end;
  }

  /** The leader of the run has evaluated the step already, or has been told to drop it. */
  add(step: S, run: NumberedRun, index: number): void {
    // A link loses all its calls at once, and one question for each tablet serves them all.
    if (this.#gathered.push({ step, run, index }) === 1) this.#context.clock.endOfTurn(() => this.#askLeaders());
  }

  #askLeaders(): void {
    const byTablet = new Map<number, Lost<S>[]>();
    for (const lost of this.#gathered.splice(0)) {
      const tablet = this.#context.topology.tabletIndexOf(lost.step.slot);
      const others = byTablet.get(tablet);
      if (others === undefined) byTablet.set(tablet, [lost]);
      else others.push(lost);
    }
    for (const lost of byTablet.values()) this.#ask(lost);
  }

  #ask(lost: readonly Lost<S>[]): void {
    const question = {
      node: this.#context.router.view().self,
      slot: (lost[0] as Lost<S>).step.slot,
      term: lost.reduce((term, { step }) => Math.max(term, step.term), 0),
      runs: new Set(lost.map(({ run }) => run.number)),
      wantsReading: lost.some(({ run }) => 'heard' in run),
    };
    new Inquiry(this.#context, question, (_ending, answer) => {
      if (answer === undefined) for (const { step } of lost) this.#end(step, Ending.unknown);
      else this.#settle(lost, decodeAnswer(question, answer));
    }).submit();
  }

  #settle(lost: readonly Lost<S>[], answer: Answer): void {
    const { clock, router } = this.#context;
    const arrival = { node: router.view().self, now_ms: clock.monotonic_ms(), wall_ms: machineWall_ms(clock) };
    const recorded = recordedReplies(answer.receipts);
    for (const { step, run, index } of lost) {
      const reply = recorded.get(run.number)?.get(index);
      const isAbsent = reply === undefined && isProvenAbsent(run, answer, arrival);
      const ending = reply?.takeInto(step) ?? (isAbsent ? Ending.notExecuted : Ending.unknown);
      if (ending === Ending.done) this.#context.statistics.recoveredReplies += 1;
      this.#end(step, ending);
    }
  }
}

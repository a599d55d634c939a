/** SQL's part in a standby's changes of phase. The nodes act on the standby's record, and this waits until they have. */
import { FolkmootError } from '../../base/errors.ts';
import type { Point, Step } from '../../cluster/catalog/standby-record.ts';
import type { OnWait, SqlRole } from '../standby/parts.ts';
import { askSql } from './ask.ts';
import type { SqlOptions } from './capture.ts';

const POLLS_PER_REPORT = 10;

export class PostgresRole implements SqlRole {
  readonly #options: Omit<SqlOptions, 'repository'>;

  constructor(options: Omit<SqlOptions, 'repository'>) {
    this.#options = options;
  }

  apply(step: Step, onWait?: OnWait): Promise<void> {
    return this.#until('sql-applied', { step: step.number }, onWait);
  }

  promote(_point: Point | null, onWait?: OnWait): Promise<void> {
    return this.#until('sql-promoted', {}, onWait);
  }

  quiesce(): Promise<void> {
    return this.#until('sql-quiesced', {});
  }

  async checkWhole(): Promise<void> {
    if (!(await askSql(this.#options.link, 'sql-lost', {})).result) return;
    const cure =
      'Run "folkmoot standby follow TARGET" with its target, which copies the backup anew, and promote it then.';
    throw new FolkmootError('BAD_REQUEST', 'no PostgreSQL server of the standby has usable data', cure);
  }

  async checkSubscriptions(): Promise<void> {
    const [name] = (await askSql(this.#options.link, 'sql-subscriptions', {})).result;
    if (name === undefined) return;
    const text = `the SQL subscription "${name}" is enabled, and would take rows from its publisher that the other cluster never gets`;
    throw new FolkmootError(
      'CONFLICT',
      text,
      'Run ALTER SUBSCRIPTION ... DISABLE on the primary first, and enable it afterwards in one cluster alone.',
    );
  }

  async #until(name: 'sql-applied' | 'sql-promoted' | 'sql-quiesced', args: object, onWait?: OnWait): Promise<void> {
    const { link, report, signal } = this.#options;
    for (let polls = 1; ; polls += 1) {
      signal.throwIfAborted();
      const { result: reason } = await askSql(link, name, args);
      if (reason === '') return;
      onWait?.(reason);
      if (polls % POLLS_PER_REPORT === 0) report(`waiting for PostgreSQL: ${reason}`);
    }
  }
}

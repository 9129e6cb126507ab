import { tooExpensive } from '@heddle/api/internal/ports/query-errors'
import { compareJson, isSimpleText, rank } from './collation.ts'
import type { Json } from './json.ts'
import { MAX_QUERY_STEPS, MAX_STEPS_AT_ONCE } from './limits.ts'

// The prices are measured worst cases.
const SCALAR_STEPS = 2
const ELEMENT_STEPS = 8
/** The names of an object are sorted before it is compared or serialized. */
const MEMBER_STEPS = 60
const TEXT_STEPS = 10
const SIMPLE_CHARS_PER_STEP = 4
const OTHER_CHAR_STEPS = 12

/** Counts the work of one query. Every method charges before the work is done, and throws QueryError QUERY_TOO_EXPENSIVE. */
export class StepMeter {
  private total = 0
  private current = 0
  private task = 'compiling the query'

  /**
   * Starts a task that runs without interruption.
   *
   * @param task describes it in the error, and must not quote stored data
   */
  begin(task: string): void {
    this.total += this.current
    this.current = 0
    this.task = task
    if (this.total > MAX_QUERY_STEPS) throw tooExpensive('the query takes too many steps', 'MAX_QUERY_STEPS', MAX_QUERY_STEPS)
  }

  spend(steps: number): void {
    this.current += steps
    if (this.current > MAX_STEPS_AT_ONCE)
      throw tooExpensive(`${this.task} takes too many steps`, 'MAX_STEPS_AT_ONCE', MAX_STEPS_AT_ONCE)
  }

  /** Charges for comparing or serializing a value. */
  spendOn(value: Json): void {
    this.spend(SCALAR_STEPS)
    if (typeof value === 'string') {
      this.spend(TEXT_STEPS + value.length / SIMPLE_CHARS_PER_STEP)
      if (!isSimpleText(value)) this.spend(value.length * OTHER_CHAR_STEPS)
    } else if (Array.isArray(value)) {
      this.spend(value.length * ELEMENT_STEPS)
      for (const each of value) this.spendOn(each)
    } else if (typeof value === 'object' && value !== null) {
      const names = Object.keys(value)
      this.spend((names.length + 1) * MEMBER_STEPS)
      for (const name of names) {
        this.spendOn(name)
        this.spendOn((value as Record<string, Json>)[name]!)
      }
    }
  }

  /** Charges for `compareJson`, and calls it. */
  readonly compare = (a: Json, b: Json): number => {
    this.spend(SCALAR_STEPS)
    if (typeof a !== 'number' && rank(a) === rank(b)) {
      this.spendOn(a)
      this.spendOn(b)
    }
    return compareJson(a, b)
  }
}

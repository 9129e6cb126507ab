import type { Logger } from '@heddle/api/utilities'
import { MAX_WARNINGS_PER_MINUTE, SLOW_STEP_MS } from './limits.ts'
import type { MeasuredStep } from './measured-step.ts'

const rounded = (ms: number): number => Math.round(ms * 10) / 10

/** Logs the slow steps of transactions as warnings, and all others at the level `debug`. */
export class StepLog {
  private minute = 0
  private warnings = 0
  /** The slow steps since the last warning that did not get one. */
  private omitted = 0

  constructor(private readonly logger: Logger) {}

  /** @param code the code of the step's error, or the validation code of an invalid transaction */
  finished(step: MeasuredStep, txId: string, code: string | undefined): void {
    const level = step.duration >= SLOW_STEP_MS && this.mayWarn(step.endedAt!) ? 'warn' : 'debug'
    if (!this.logger.isEnabled(level)) return
    const children = step.children?.map((child) => ({ ...fieldsOf(child), isRunning: child.endedAt === undefined || undefined }))
    const fields = { txId, block: step.name === 'commit' ? step.of : undefined, ...fieldsOf(step), code, children }
    if (level === 'debug') this.logger.debug(fields, 'a step of a transaction has ended')
    else {
      this.logger.warn({ ...fields, omitted: this.omitted || undefined }, 'a step of a transaction was slow')
      this.omitted = 0
    }
  }

  private mayWarn(now: number): boolean {
    const minute = Math.floor(now / 60_000)
    if (minute !== this.minute) [this.minute, this.warnings] = [minute, 0]
    if (this.warnings++ < MAX_WARNINGS_PER_MINUTE) return true
    this.omitted++
    return false
  }
}

function fieldsOf({ name, subject, duration, error }: MeasuredStep) {
  return { step: name, subject, ms: rounded(duration), code: error }
}

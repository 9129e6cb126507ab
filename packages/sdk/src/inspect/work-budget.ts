import { yieldToEventLoop } from '@heddle/api/internal/concurrency/yield'
import { MAX_REQUEST_STEPS, STEPS_PER_SLICE } from './limits.ts'

/**
 * Bounds the work of one request, and keeps it from blocking the event loop. Any member can shape the transactions that are
 * inspected, so everything that multiplies with their contents is charged here.
 */
export class WorkBudget {
  private readonly parent: WorkBudget | undefined
  private left: number
  private sinceYield = 0

  /** @param parent a budget that is charged too */
  constructor(steps = MAX_REQUEST_STEPS, parent?: WorkBudget) {
    this.left = steps
    this.parent = parent
  }

  get isExhausted(): boolean {
    return this.left < 0 || this.parent?.isExhausted === true
  }

  /** Charges work, and returns whether the request may go on. */
  async spend(steps: number): Promise<boolean> {
    this.left -= steps
    if (this.parent !== undefined) await this.parent.spend(steps)
    else this.sinceYield += steps
    if (this.sinceYield >= STEPS_PER_SLICE) {
      this.sinceYield = 0
      await yieldToEventLoop()
    }
    return !this.isExhausted
  }
}

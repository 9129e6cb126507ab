import { microtask } from '@heddle/api/internal/concurrency/microtask'
import { yieldToEventLoop } from '@heddle/api/internal/concurrency/yield'

/** How long the thread works before it sends its replies and reads new messages. An ordinary step takes well under a millisecond. */
const SLICE_MS = 10

interface Organization {
  readonly steps: (() => void)[]
  /** The virtual time at which its next step is due. */
  dueMs: number
  /** The duration of its last step. */
  lastMs: number
}

/**
 * Shares the time of a thread between organizations, by start-time fair queuing (Goyal, Vin and Cheng, SIGCOMM 1996). The peer cannot know
 * what a call costs before it has sent many, and in order of arrival everyone else would wait for all of those.
 */
export class Inbox {
  /** Resolves when the steps that were added so far have run. */
  drained = Promise.resolve()
  /** By MSP ID. Only members of a channel get this far, which bounds their number. */
  private readonly organizations = new Map<string, Organization>()
  private virtualMs = 0
  private sliceMs = 0
  private isDraining = false
  private readonly sendReplies: () => void
  private readonly cleanUp: () => void

  /** @param cleanUp runs after each step, at the expense of its organization */
  constructor(sendReplies: () => void, cleanUp = () => {}) {
    this.sendReplies = sendReplies
    this.cleanUp = cleanUp
  }

  /** @param step starts an invocation, or continues it after a reply from the ledger. It must not throw. */
  add(mspId: string, step: () => void): void {
    const organization = this.organizations.get(mspId) ?? { steps: [], dueMs: 0, lastMs: 0 }
    this.organizations.set(mspId, organization)
    // An organization saves no time while it is idle.
    organization.dueMs = Math.max(organization.dueMs, this.virtualMs)
    organization.steps.push(step)
    if (!this.isDraining) this.drained = this.drain()
  }

  private async drain(): Promise<void> {
    this.isDraining = true
    for (let next = this.next(); next !== undefined; next = this.next()) {
      if (next.lastMs >= SLICE_MS) this.sendReplies()
      this.virtualMs = next.dueMs
      const startedAt = performance.now()
      next.steps.shift()!()
      // Each invocation goes as far as it can before the next. In lockstep, all of them would hold their responses at the same time.
      await new Promise((resolve) => microtask(() => process.nextTick(resolve)))
      this.cleanUp()
      next.lastMs = performance.now() - startedAt
      next.dueMs += next.lastMs
      this.sliceMs += next.lastMs
      if (this.sliceMs < SLICE_MS) continue
      this.sliceMs = 0
      this.sendReplies()
      await yieldToEventLoop()
    }
    this.isDraining = false
  }

  private next(): Organization | undefined {
    let first: Organization | undefined
    for (const each of this.organizations.values())
      if (each.steps.length > 0 && (first === undefined || each.dueMs < first.dueMs)) first = each
    return first
  }
}

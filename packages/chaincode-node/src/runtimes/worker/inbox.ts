import { yieldToEventLoop } from '@heddle/api/internal/concurrency/yield'
import { SerializedIdentity } from '@heddle/api/internal/model/messages/identities'

/** An ordinary step takes well under a millisecond. */
const SLOW_STEP_MS = 10

/** The start of an invocation, or its continuation after a reply from the ledger. */
export interface Step {
  /** The serialized identity of the invocation's client. */
  readonly creator: Uint8Array
  run(): void
}

/**
 * Runs the steps of a thread in order of arrival, except that a client whose step was slow goes last, behind the rest of its organization.
 * The peer cannot know what a call costs before it has sent many, and everyone else would wait for all of those.
 */
export class Inbox {
  /** Resolves when the steps that were added so far have run. */
  drained = Promise.resolve()
  private steps: Step[] = []
  private isDraining = false
  private readonly onSlowStep: () => void

  constructor(onSlowStep: () => void) {
    this.onSlowStep = onSlowStep
  }

  add(step: Step): void {
    this.steps.push(step)
    if (!this.isDraining) this.drained = this.drain()
  }

  private async drain(): Promise<void> {
    this.isDraining = true
    for (let step = this.steps.shift(); step !== undefined; step = this.steps.shift()) {
      const startedAt = performance.now()
      step.run()
      // Each invocation goes as far as it can before the next. In lockstep, all of them would hold their responses at the same time.
      await new Promise((resolve) => queueMicrotask(() => process.nextTick(resolve)))
      if (performance.now() - startedAt < SLOW_STEP_MS) continue
      this.onSlowStep()
      await yieldToEventLoop()
      this.putLast(step.creator)
    }
    this.isDraining = false
  }

  private putLast(slow: Uint8Array): void {
    const mspId = mspIdOf(slow)
    const groups = Object.groupBy(this.steps, ({ creator }) =>
      Buffer.compare(creator, slow) === 0 ? 'client' : mspIdOf(creator) === mspId ? 'organization' : 'others',
    )
    this.steps = [groups.others, groups.organization, groups.client].flatMap((steps) => steps ?? [])
  }
}

function mspIdOf(creator: Uint8Array): string | undefined {
  try {
    return SerializedIdentity.decode(creator).mspid
  } catch {
    // An identity plugin may have a format of its own.
    return undefined
  }
}

import { setMaxListeners } from 'node:events'
import type { Cancellation } from '@heddle/sdk/host'

/** Adding a listener to a signal scans those that it has. */
const CALLS_PER_SIGNAL = 64

class Group {
  readonly controller = new AbortController()
  joined = 0
  open = 0
  hasCanceled = false

  constructor() {
    setMaxListeners(0, this.controller.signal)
  }
}

/**
 * Gives one AbortSignal to many calls, for work that may go on a little after its call was canceled. The signal aborts once each of its
 * calls has finished or was canceled. A signal for each call would cost more than the rest of a submission.
 */
export class SharedSignals {
  private group = new Group()

  async run<T>(cancellation: Cancellation, work: (signal: AbortSignal) => Promise<T>): Promise<T> {
    if (this.group.joined === CALLS_PER_SIGNAL || this.group.hasCanceled) this.group = new Group()
    const { group } = this
    group.joined++
    group.open++
    const leave = (): void => {
      group.hasCanceled ||= cancellation.canceled
      if (--group.open === 0 && group.hasCanceled) group.controller.abort(cancellation.reason)
    }
    cancellation.notify(leave)
    try {
      return await work(group.controller.signal)
    } finally {
      cancellation.notify(undefined)
      if (!cancellation.canceled) leave()
    }
  }
}

import type { Checkpointer } from './checkpointer.ts'

/** The options of a stream that take positions. */
interface Receivers {
  readonly onPosition?: (position: string) => void | Promise<void>
  readonly checkpoint?: Checkpointer
}

/** Tells the application of the positions that no item of a stream carries, one at a time and in order. */
export class PositionReporter {
  private readonly options: Receivers
  private readonly failed = new AbortController()
  private reporting: Promise<void> = Promise.resolve()
  /** Returns the newest position that is not reported yet. An older one is not worth reporting. */
  private next: (() => Promise<string>) | undefined
  /** What the checkpoint has if the application has saved all that it was given. */
  private given: string | undefined

  constructor(options: Receivers) {
    this.options = options
    this.given = options.checkpoint?.read().position
  }

  /** Aborts when a report has failed. */
  get signal(): AbortSignal {
    return this.failed.signal
  }

  /** Notes the position of an item that the application gets. */
  gave(position: string): void {
    this.given = position
  }

  report(position: () => Promise<string>): void {
    if (this.options.onPosition === undefined && this.options.checkpoint === undefined) return
    if (this.next === undefined)
      this.reporting = this.reporting.then(() => this.send()).catch((error) => this.failed.abort(error))
    this.next = position
  }

  /** Waits for the reports, since one that ended after the next item would move the application back. Rejects with the error of one. */
  async settle(): Promise<void> {
    await this.reporting
    this.failed.signal.throwIfAborted()
  }

  private async send(): Promise<void> {
    const { next, options } = this
    this.next = undefined
    const position = await next!()
    await options.onPosition?.(position)
    // An application that has not saved its last event may still be working on it.
    if (options.checkpoint === undefined || options.checkpoint.read().position !== this.given) return
    this.given = position
    await options.checkpoint.checkpointChaincodeEvent({ position })
  }
}

/** A cancellation token that costs a tenth as much as an AbortController, for use on every transaction. */
export class Cancellation {
  /** Undefined until canceled. */
  private state: { readonly reason: unknown } | undefined
  private listener: ((reason: unknown) => void) | undefined
  private controller: AbortController | undefined

  get canceled(): boolean {
    return this.state !== undefined
  }

  get reason(): unknown {
    return this.state?.reason
  }

  cancel(reason: unknown): void {
    if (this.state !== undefined) return
    this.state = { reason }
    this.listener?.(reason)
    this.controller?.abort(reason)
  }

  /**
   * Sets the listener, replacing any previous one, and calls it immediately if already canceled. Pass undefined to
   * remove it.
   */
  notify(listener: ((reason: unknown) => void) | undefined): void {
    this.listener = listener
    if (this.state !== undefined) listener?.(this.state.reason)
  }

  /** An equivalent AbortSignal, created on first use. */
  get signal(): AbortSignal {
    if (this.controller === undefined) {
      this.controller = new AbortController()
      if (this.state !== undefined) this.controller.abort(this.state.reason)
    }
    return this.controller.signal
  }
}

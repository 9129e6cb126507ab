import { endSpan, errorTypeOf, traceparentOf } from '@heddle/client/internal/gateway/spans'
import type { Step, StepName } from '@heddle/core/internal/extension-points/step-recorder'
import { NO_STEP, REFUSED } from '@heddle/core/internal/extension-points/step-recorder'
import type { Span } from '@opentelemetry/api'
import { MAX_CHILD_STEPS } from './limits.ts'

/** What a step needs from its recorder. */
export interface StepOwner {
  /** Returns the monotonic time. */
  now(): number
  startChildSpan(child: MeasuredStep, parent: Span): Span
}

/** One measurement, from which the span, the log line and the row of a timeline are all made. */
export class MeasuredStep implements Step {
  readonly startedAt: number
  endedAt: number | undefined
  error: string | undefined
  children: MeasuredStep[] | undefined
  /** Without a span of its own, a step passes on the context of its caller. */
  traceparent: string | undefined
  private span: Span | undefined

  constructor(
    protected readonly owner: StepOwner,
    readonly name: StepName,
    /** A transaction ID, or the number of a block. */
    readonly of: string | number,
    readonly subject?: string,
  ) {
    this.startedAt = owner.now()
  }

  /** In milliseconds, and so far if the step is running. */
  get duration(): number {
    return (this.endedAt ?? this.owner.now()) - this.startedAt
  }

  child(name: StepName, subject?: string): Step {
    if (this.children?.length === MAX_CHILD_STEPS) return NO_STEP
    const child = new MeasuredStep(this.owner, name, this.of, subject)
    child.traceparent = this.traceparent
    if (this.span !== undefined) child.recordIn(this.owner.startChildSpan(child, this.span))
    if (this.children === undefined) this.children = [child]
    else this.children.push(child)
    return child
  }

  recordIn(span: Span): void {
    if (!span.isRecording()) return
    this.span = span
    this.traceparent = traceparentOf(span)
  }

  end(error?: unknown): void {
    if (this.endedAt !== undefined) return
    this.endedAt = this.owner.now()
    if (error !== undefined) this.error = error === REFUSED ? 'REFUSED' : errorTypeOf(error)
    if (this.span !== undefined) endSpan(this.span, this.error, this.endedAt)
    this.span = undefined
    this.onEnd()
  }

  protected onEnd(): void {}
}

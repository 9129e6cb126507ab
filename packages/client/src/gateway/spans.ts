// OpenTelemetry spans. Without an SDK in the program, they do nothing.
//
// A request carries only the W3C `traceparent` of its span. The program's own propagator would also send baggage to other organizations.

import { HeddleError } from '@heddle/api/internal/model/errors'
import {
  type Attributes,
  type Context,
  context,
  isSpanContextValid,
  type Span,
  SpanKind,
  SpanStatusCode,
  trace,
} from '@opentelemetry/api'

export const TRANSACTION_ID_ATTRIBUTE = 'heddle.transaction.id'

const TRACEPARENT = /^00-([0-9a-f]{32})-([0-9a-f]{16})-([0-9a-f]{2})$/

/** Returns the `traceparent` for the requests within a span, or undefined if there is no trace. */
export function traceparentOf(span: Span): string | undefined {
  const ids = span.spanContext()
  return isSpanContextValid(ids) ? `00-${ids.traceId}-${ids.spanId}-0${ids.traceFlags & 1}` : undefined
}

/** Returns a context that continues the trace of a `traceparent`. It is `base` if that has a span already, or if the header is malformed. */
export function withRemoteParent(base: Context, traceparent: unknown): Context {
  const parts = typeof traceparent === 'string' ? TRACEPARENT.exec(traceparent) : null
  if (parts === null || trace.getSpan(base) !== undefined) return base
  const ids = { traceId: parts[1]!, spanId: parts[2]!, traceFlags: Number.parseInt(parts[3]!, 16) & 1, isRemote: true }
  return isSpanContextValid(ids) ? trace.setSpanContext(base, ids) : base
}

/** Returns what a span may say of an error. Its message could quote arguments or private data. */
export function errorTypeOf(error: unknown): string {
  return error instanceof HeddleError ? error.code : 'FAILED'
}

export function endSpan(span: Span, errorType: string | undefined, time?: number): void {
  if (errorType !== undefined) span.setStatus({ code: SpanStatusCode.ERROR }).setAttribute('error.type', errorType)
  span.end(time)
}

interface TracedTransaction {
  readonly channel: string
  readonly transactionId: string
  /** The trace context of the transaction's first step. Later steps continue its trace if the application has none. */
  readonly traceparent?: string | undefined
}

/** Runs one request of a transaction in a span. */
export function inStepSpan<T>(
  step: string,
  of: TracedTransaction,
  send: (traceparent: string | undefined) => Promise<T>,
): Promise<T> {
  const attributes = { 'heddle.channel': of.channel, [TRANSACTION_ID_ATTRIBUTE]: of.transactionId }
  const parent = withRemoteParent(context.active(), of.traceparent)
  const span = trace.getTracer('heddle').startSpan(`client ${step}`, { kind: SpanKind.CLIENT, attributes }, parent)
  return endingWith(span, send(traceparentOf(span)))
}

/** Runs the steps of a call in one span. */
export function inCallSpan<T>(name: string, attributes: Attributes, steps: () => Promise<T>): Promise<T> {
  return trace.getTracer('heddle').startActiveSpan(name, { attributes }, (span) => endingWith(span, steps()))
}

function endingWith<T>(span: Span, work: Promise<T>): Promise<T> {
  if (span.isRecording())
    work.then(
      () => span.end(),
      (error: unknown) => endSpan(span, errorTypeOf(error)),
    )
  return work
}

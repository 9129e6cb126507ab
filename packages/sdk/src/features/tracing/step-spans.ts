import { endSpan, TRANSACTION_ID_ATTRIBUTE, traceparentOf, withRemoteParent } from '@heddle/client/internal/gateway/spans'
import type { StepName } from '@heddle/core/internal/extension-points/step-recorder'
import { type Attributes, type Context, ROOT_CONTEXT, type Span, SpanKind, trace } from '@opentelemetry/api'
import { KNOWN_TRACES } from './limits.ts'
import type { MeasuredStep } from './measured-step.ts'
import { transactionSampler } from './sampling.ts'

const LEADS_TO_COMMIT: ReadonlySet<StepName> = new Set(['gateway endorse', 'endorse', 'gateway submit'])

/** By transaction ID, the context of the latest such step, in two generations. The nodes of a process share it, as they share the tracer. */
let [known, older] = [new Map<string, string>(), new Map<string, string>()]

function remember(transactionId: string, traceparent: string): void {
  if (known.size === KNOWN_TRACES) [known, older] = [new Map(), known]
  known.set(transactionId, traceparent)
}

/** Turns the steps of one channel on one node into OpenTelemetry spans. */
export class StepSpans {
  private readonly isSampled = transactionSampler()

  constructor(
    private readonly node: string,
    private readonly channel: string,
  ) {}

  /** Starts the span of a request, if the node samples its transaction. */
  start(step: MeasuredStep, transactionId: string, traceparent: string | undefined): Span | undefined {
    if (!this.isSampled(transactionId)) return undefined
    const parent = withRemoteParent(ROOT_CONTEXT, traceparent ?? known.get(transactionId) ?? older.get(transactionId))
    const span = this.startSpan(step, SpanKind.SERVER, parent, transactionId)
    // The context of an unsampled span is remembered too, so that the SDK drops the transaction's later spans as well.
    const context = LEADS_TO_COMMIT.has(step.name) ? traceparentOf(span) : undefined
    if (context !== undefined) remember(transactionId, context)
    return span
  }

  startChild(child: MeasuredStep, parent: Span, transactionId: string): Span {
    const kind = child.name.startsWith('call ') ? SpanKind.CLIENT : SpanKind.INTERNAL
    return this.startSpan(child, kind, trace.setSpan(ROOT_CONTEXT, parent), transactionId)
  }

  /** Records the finished commit of a block for one of its transactions. `invalid` is the validation code, unless that is VALID. */
  recordCommit(commit: MeasuredStep, transactionId: string, invalid: string | undefined): void {
    const span = this.start(commit, transactionId, undefined)
    if (span?.isRecording() !== true) return
    for (const child of commit.children ?? []) endSpan(this.startChild(child, span, transactionId), child.error, child.endedAt)
    endSpan(span.setAttribute('heddle.block.number', commit.of), invalid, commit.endedAt)
  }

  private startSpan({ name, subject, startedAt }: MeasuredStep, kind: SpanKind, parent: Context, transactionId: string): Span {
    const attributes: Attributes = {
      'heddle.node': this.node,
      'heddle.channel': this.channel,
      [TRANSACTION_ID_ATTRIBUTE]: transactionId,
    }
    if (subject !== undefined) attributes[name === 'chaincode' ? 'heddle.chaincode' : 'heddle.callee'] = subject
    return trace.getTracer('heddle').startSpan(name, { kind, attributes, startTime: startedAt }, parent)
  }
}

import { type Deadline, Deadlines, type Expiring } from '@heddle/api/internal/concurrency/deadlines'
import { TxValidationCode, validationCodeName } from '@heddle/api/internal/model/validation-code'
import type { Clock, Logger } from '@heddle/api/utilities'
import type { ProblemList } from '@heddle/client/internal/gateway/connection'
import type { BlockStep, Step, StepName, StepRequest } from '@heddle/core/internal/extension-points/step-recorder'
import { NO_STEP } from '@heddle/core/internal/extension-points/step-recorder'
import type { Span } from '@opentelemetry/api'
import { NOTABLE_STEP_MS, NOTABLE_STEPS, RECENT_STEPS, WAIT_CHECK_INTERVAL_MS } from './limits.ts'
import { MeasuredStep, type StepOwner } from './measured-step.ts'
import { StepLog } from './step-log.ts'
import { StepSpans } from './step-spans.ts'

/** The length of every ID that an endorser accepts. */
const ID_LENGTH = 64
/** A `traceparent` of another length is malformed, and may be large, so it is neither kept nor passed on. */
const TRACEPARENT_LENGTH = 55

interface RecentStepsDeps {
  readonly node: string
  readonly channel: string
  readonly clock: Clock
  readonly logger: Logger
}

/** Returns a clock whose timers never keep the process alive. A step can outlast its client's timeout for as long as a node is down. */
function inBackground(clock: Clock): Clock {
  return {
    now: () => clock.now(),
    monotonic: () => clock.monotonic(),
    setTimer(delay, task) {
      const timer = clock.setTimer(delay, task)
      return { cancel: () => timer.cancel() }
    },
  }
}

/** The last entries that were added. */
class Ring<T> {
  readonly entries: T[] = []
  private added = 0

  constructor(private readonly capacity: number) {}

  add(entry: T): void {
    this.entries[this.added++ % this.capacity] = entry
  }
}

/** Measures the steps of one channel on one node, and keeps the latest. It has no index, because a search is rare. */
export class RecentSteps implements StepOwner {
  readonly node: string
  readonly waitChecks: Deadlines
  private readonly clock: Clock
  private readonly log: StepLog
  private readonly spans: StepSpans
  private readonly recent = new Ring<RootStep>(RECENT_STEPS)
  private readonly notable = new Ring<RootStep>(NOTABLE_STEPS)

  constructor({ node, channel, clock, logger }: RecentStepsDeps) {
    this.node = node
    this.clock = clock
    this.waitChecks = new Deadlines(inBackground(clock), WAIT_CHECK_INTERVAL_MS)
    this.log = new StepLog(logger)
    this.spans = new StepSpans(node, channel)
  }

  now(): number {
    return this.clock.monotonic()
  }

  begin(name: StepName, { transactionId, traceparent, problems, clientMspId }: StepRequest): Step {
    if (transactionId.length !== ID_LENGTH) return NO_STEP
    const step = new RootStep(this, name, transactionId, clientMspId)
    if (traceparent?.length === TRACEPARENT_LENGTH) step.traceparent = traceparent
    const span = this.spans.start(step, transactionId, step.traceparent)
    if (span !== undefined) step.recordIn(span)
    if (problems !== undefined) step.reportWaitsTo(problems)
    // Queries would displace the transactions.
    if (name !== 'evaluate' && name !== 'gateway evaluate') this.recent.add(step)
    return step
  }

  beginCommit(blockNumber: number): BlockStep {
    const step = new RootStep(this, 'commit', blockNumber)
    this.recent.add(step)
    return step
  }

  /** Returns the steps of a transaction and of its block, oldest first. */
  find(transactionId: string, blockNumber: number | undefined): RootStep[] {
    const isWanted = ({ of }: RootStep): boolean => of === transactionId || of === blockNumber
    const found = new Set([...this.recent.entries.filter(isWanted), ...this.notable.entries.filter(isWanted)])
    return [...found].sort((a, b) => a.startedAt - b.startedAt)
  }

  startChildSpan(child: MeasuredStep, parent: Span): Span {
    return this.spans.startChild(child, parent, child.of as string)
  }

  ended(step: RootStep): void {
    if (step.duration >= NOTABLE_STEP_MS) this.notable.add(step)
    if (typeof step.of === 'string') this.log.finished(step, step.of, step.error)
  }

  committed(step: RootStep, transactionIds: readonly string[], codes: Uint8Array): void {
    for (const [txNumber, transactionId] of transactionIds.entries()) {
      if (transactionId.length !== ID_LENGTH) continue
      const invalid = codes[txNumber] === TxValidationCode.VALID ? undefined : validationCodeName(codes[txNumber]!)
      this.log.finished(step, transactionId, invalid)
      this.spans.recordCommit(step, transactionId, invalid)
    }
  }
}

/** A step without a parent. */
export class RootStep extends MeasuredStep implements BlockStep, Expiring {
  private waits: { readonly problems: ProblemList; check: Deadline; last: string } | undefined

  constructor(
    protected override readonly owner: RecentSteps,
    name: StepName,
    of: string | number,
    readonly clientMspId?: string,
  ) {
    super(owner, name, of)
  }

  committed(transactionIds: readonly string[], codes: Uint8Array): void {
    this.end()
    this.owner.committed(this, transactionIds, codes)
  }

  /** The client's timeout ends the call before the gateway can answer, so the client must hear earlier what the call is waiting for. */
  reportWaitsTo(problems: ProblemList): void {
    this.waits = { problems, check: this.owner.waitChecks.set(this), last: '' }
  }

  expire(): void {
    const waits = this.waits!
    const awaited = (this.children ?? []).flatMap(({ subject = 'a conflicting transaction', endedAt }) =>
      endedAt === undefined ? subject : [],
    )
    const { node } = this.owner
    const names = awaited.map((each) => (each === node ? 'its own endorser' : each))
    const problem = `${node} was waiting for ${names.join(', ') || 'a block'}`
    if (problem !== waits.last) waits.problems.push(problem)
    waits.last = problem
    waits.check = this.owner.waitChecks.set(this)
  }

  protected override onEnd(): void {
    if (this.waits !== undefined) this.owner.waitChecks.cancel(this.waits.check)
    this.waits = undefined
    this.owner.ended(this)
  }
}

import { HeddleError } from '@heddle/api'
import type { Clock, Counter, Histogram, Metrics } from '@heddle/api/utilities'

/** The outcome of an invocation: endorsed, evaluated as a query, or refused with a status of 400 or more. */
export type ProposalOutcome = 'endorsed' | 'evaluated' | 'refused'

interface ChaincodeInstruments {
  readonly seconds: Histogram
  readonly answers: Record<ProposalOutcome, Counter>
}

/** The metrics for the proposals that a peer receives. */
export class EndorserMetrics {
  private readonly metrics: Metrics
  private readonly clock: Clock
  private readonly chaincodes = new Map<string, Map<string, ChaincodeInstruments>>()

  constructor(metrics: Metrics, clock: Clock) {
    this.metrics = metrics
    this.clock = clock
  }

  now(): number {
    return this.clock.monotonic()
  }

  /** Records a response. Only an existing chaincode can respond, so clients cannot create unbounded label values. */
  responded(channel: string, chaincode: string, answer: ProposalOutcome, started: number): void {
    const { seconds, answers } = this.of(channel, chaincode)
    answers[answer].add()
    seconds.observe((this.clock.monotonic() - started) / 1000)
  }

  /** @param channel a channel that the peer has joined, or '' */
  failed(channel: string, error: unknown): void {
    const code = error instanceof HeddleError ? error.code : 'UNFORESEEN'
    const help = 'Proposals that failed without a chaincode response, by error code.'
    this.metrics.counter('heddle_endorser_failed_total', help, { channel, code }).add()
  }

  refusedRead(channel: string, code: string): void {
    const help = 'Simulations in which a read or query was refused as malformed or over a limit, by error code.'
    this.metrics.counter('heddle_endorser_refused_reads_total', help, { channel, code }).add()
  }

  private of(channel: string, chaincode: string): ChaincodeInstruments {
    let known = this.chaincodes.get(channel)
    if (known === undefined) {
      known = new Map()
      this.chaincodes.set(channel, known)
    }
    let found = known.get(chaincode)
    if (found === undefined) {
      found = this.instruments({ channel, chaincode })
      known.set(chaincode, found)
    }
    return found
  }

  private instruments(labels: { channel: string; chaincode: string }): ChaincodeInstruments {
    const counter = (answer: ProposalOutcome): Counter =>
      this.metrics.counter('heddle_endorser_proposals_total', 'Proposals to which a chaincode responded, by outcome.', {
        ...labels,
        answer,
      })
    return {
      seconds: this.metrics.histogram('heddle_endorser_seconds', 'Time from a proposal to its endorsement or response.', labels),
      answers: { endorsed: counter('endorsed'), evaluated: counter('evaluated'), refused: counter('refused') },
    }
  }
}

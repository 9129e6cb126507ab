import type { Transport } from '@heddle/api/transport'
import { type Clock, sleep } from '@heddle/api/utilities'
import type { Position } from '@heddle/consensus-kit'
import { KafkaError } from '../errors.ts'
import { QUERY_RETRY_DELAY_MS, QUERY_TIMEOUT_MS } from './limits.ts'

const SERVICE = 'kafka-topic'

export interface TopicAgreementDeps {
  readonly channel: string
  /** The channel's orderers that run in other processes. */
  readonly others: readonly string[]
  readonly transport: () => Pick<Transport, 'request' | 'onRequest' | 'withdraw'>
  readonly clock: Clock
}

interface Topic {
  readonly id: string
  readonly name: string
}

/** An orderer's report to the others. It has no topic while the orderer is still looking the topic up. */
interface TopicReport extends Partial<Topic> {
  /** The position of the last record that the orderer read, in hex. It is empty before the first. */
  readonly last: string
}

/** The position that another node has reached: the last record an orderer read, or the one at which a peer's last block ends. */
export interface RemotePosition {
  readonly node: string
  readonly position: Position
}

/**
 * Checks that all orderers of a channel use the same topic. Otherwise they would create different chains that each look
 * valid. An orderer with blocks verifies the topic against its last block; one that starts the chain queries the others
 * first.
 */
export class TopicAgreement {
  private readonly deps: TopicAgreementDeps
  private own: Topic | undefined
  private readonly last: () => Position

  /** @param last returns the position of the last record that this orderer read */
  constructor(deps: TopicAgreementDeps, last: () => Position) {
    this.deps = deps
    this.last = last
  }

  /** Starts responding to other orderers. */
  open(): void {
    const { channel, others, transport } = this.deps
    if (others.length === 0) return
    transport().onRequest(SERVICE, channel, async () => Buffer.from(JSON.stringify(this.report())))
  }

  close(): void {
    const { channel, others, transport } = this.deps
    if (others.length > 0) transport().withdraw(SERVICE, channel)
  }

  setTopic({ id, name }: Topic): void {
    this.own = { id, name }
  }

  /**
   * Returns the positions of the other orderers. The topic must still contain the records from which they created
   * blocks.
   *
   * @param timeoutMs how long to keep querying orderers that do not respond
   */
  async remotePositions(signal: AbortSignal, timeoutMs: number): Promise<RemotePosition[]> {
    const { others, clock } = this.deps
    const since = clock.monotonic()
    const found: RemotePosition[] = []
    for (let pending = others; ; ) {
      const reports = await this.query(signal, pending)
      for (const { orderer, last } of reports) if (last !== '') found.push({ node: orderer, position: Buffer.from(last, 'hex') })
      pending = pending.filter((name) => !reports.some(({ orderer }) => orderer === name))
      if (pending.length === 0 || signal.aborted || clock.monotonic() - since >= timeoutMs) return found
      await sleep(clock, QUERY_RETRY_DELAY_MS, signal)
    }
  }

  /** Returns whether another orderer already uses a topic. */
  async isKnown(signal: AbortSignal): Promise<boolean> {
    return (await this.topics(signal)).length > 0
  }

  /** @throws KafkaError KAFKA_LOG_NOT_SHARED if another orderer uses a different topic */
  async check(signal: AbortSignal): Promise<void> {
    const { own, deps } = this
    const differing = (await this.topics(signal)).find(({ id }) => id !== own?.id)
    if (own === undefined || differing === undefined) return
    const { orderer, id, name } = differing
    throw new KafkaError(
      'KAFKA_LOG_NOT_SHARED',
      `${orderer} orders ${deps.channel} through topic ${name} (${id}), but this orderer would use ${own.name} (${own.id}) and create different blocks; compare brokers, topicPrefix and topics`,
      { channel: deps.channel, orderer, theirs: { id, name }, own },
    )
  }

  private report(): TopicReport {
    return { ...this.own, last: Buffer.from(this.last()).toString('hex') }
  }

  private async topics(signal: AbortSignal): Promise<(Topic & { readonly orderer: string })[]> {
    const reports = await this.query(signal)
    return reports.flatMap(({ orderer, id, name }) => (id === undefined || name === undefined ? [] : { orderer, id, name }))
  }

  private async query(signal: AbortSignal, others = this.deps.others): Promise<(TopicReport & { readonly orderer: string })[]> {
    const { channel, transport, clock } = this.deps
    if (others.length === 0) return []
    const timeout = new AbortController()
    const abort = (): void => timeout.abort()
    const timer = clock.setTimer(QUERY_TIMEOUT_MS, abort)
    signal.addEventListener('abort', abort, { once: true })
    const responses = await Promise.all(
      others.map(async (orderer) => {
        try {
          const response = await transport().request(
            { to: orderer, service: SERVICE, channel },
            new Uint8Array(0),
            timeout.signal,
          )
          const { id, name, last } = JSON.parse(Buffer.from(response).toString()) as TopicReport
          const isTopic = typeof id === 'string' && typeof name === 'string'
          return [{ orderer, ...(isTopic ? { id, name } : {}), last: typeof last === 'string' ? last : '' }]
        } catch {
          // The orderer is down or has not started. It runs this check itself when it starts.
          return []
        }
      }),
    )
    timer.cancel()
    signal.removeEventListener('abort', abort)
    return responses.flat()
  }
}

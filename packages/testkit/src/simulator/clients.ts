import type { Signer } from '@heddle/api/identity'
import { backoffDelay, HeddleError } from '@heddle/api/utilities'
import { OrderError } from '@heddle/consensus-kit'
import { keyedHashSigner } from '../ordering-conformance/keyed-hash-identity.ts'
import type { SimContext } from './context.ts'
import { type EnvelopeInput, type EnvelopeRecord, plainEnvelope, transactionEnvelope } from './envelope.ts'
import { type LoadTraits, SMALL_LIMIT_BYTES } from './plan.ts'
import type { Rng } from './rng.ts'
import type { SimNode } from './sim-node.ts'

export interface ClientContext extends SimContext {
  readonly nodes: readonly SimNode[]
  /** The nodes to which clients send. */
  readonly serving: readonly SimNode[]
}

const INITIAL_BACKOFF_MS = 50
const MAX_BACKOFF_MS = 3_000
/**
 * After this many timeouts of one envelope, the client doubles its timeout each time, up to the maximum factor.
 * Otherwise a service that is busy with abandoned requests would never catch up.
 */
const FIXED_TIMEOUT_ATTEMPTS = 2
const MAX_TIMEOUT_FACTOR = 32

/**
 * The clients of a channel. Each sends its envelopes to random orderers and follows the `duty` of an error: on `retry`
 * it resends or abandons the envelope, and on `ask-status` it resends the same bytes. Every acknowledgment is recorded.
 */
export class Clients {
  readonly records: EnvelopeRecord[] = []
  waiting = 0
  /** The number of envelopes that were acknowledged at least once. */
  acknowledged = 0
  private readonly world: ClientContext
  private readonly rng: Rng
  private readonly signers: readonly Signer[]
  private readonly bySignature = new Map<string, EnvelopeRecord>()
  /** The only orderer to which an envelope is sent, if its client does not fail over. */
  private readonly pinned = new Map<EnvelopeRecord, SimNode>()
  private planned = 0

  constructor(world: ClientContext) {
    this.world = world
    this.rng = world.rng.fork('clients')
    this.signers = Array.from({ length: world.plan.load.clients }, (_, i) => keyedHashSigner('ClientMSP', 'client', `client${i}`))
  }

  /** Schedules all envelopes of the seed. */
  start(): void {
    const { plan, scheduler } = this.world
    for (const at of arrivals(plan.load.shape, plan.envelopes, plan.duration, this.rng.fork('arrivals'))) {
      this.planned++
      scheduler.after(at, undefined, () => {
        this.planned--
        this.send()
      })
    }
  }

  /** Whether every envelope has been sent and answered. */
  get done(): boolean {
    return this.planned === 0 && this.waiting === 0
  }

  find(bytes: Uint8Array): EnvelopeRecord | undefined {
    const record = this.bySignature.get(signatureKey(bytes))
    return record !== undefined && Buffer.compare(record.bytes, bytes) === 0 ? record : undefined
  }

  /** For a faulty leader: returns a valid batch that differs from `batch`, if an envelope for one is waiting. */
  rivalOf(batch: readonly Uint8Array[] = []): readonly Uint8Array[] | undefined {
    if (batch.length > 1) return batch.toReversed()
    const other = this.records.findLast(
      ({ state, blocks, bytes }) =>
        state === 'waiting' && blocks.length === 0 && !batch.some((each) => Buffer.compare(each, bytes) === 0),
    )
    if (other === undefined) return undefined
    // This copy may be ordered although an honest node refuses the client's.
    other.unknown = true
    return [other.bytes]
  }

  /** Creates an envelope and sends it, first to `node`. With `mayBeLarge`, half of the envelopes exceed the small size limit. */
  send(node?: SimNode, mayBeLarge = false): EnvelopeRecord {
    const { load } = this.world.plan
    const rng = this.rng
    const own = rng.pick(this.signers)
    const large = rng.chance(mayBeLarge ? 0.5 : load.large)
    const name = `tx${this.records.length}`
    const content = large ? rng.int(SMALL_LIMIT_BYTES, 3 * SMALL_LIMIT_BYTES) : rng.int(0, load.size)
    const last = this.records.at(-1)
    // The nonce and the creator determine the transaction ID, so reusing them yields a duplicate ID.
    const { signer, nonce, txId } =
      last !== undefined && rng.chance(load.twins) ? last : { signer: own, nonce: rng.bytes(24), txId: name }
    return this.submit({ name, signer, nonce, content }, txId, node, load.routing)
  }

  /** Sends an envelope with `content` bytes from a client that is not part of the load and uses one orderer only. */
  sendAs(signer: Signer, content: number, node?: SimNode): EnvelopeRecord {
    const name = `tx${this.records.length}`
    return this.submit({ name, signer, nonce: this.rng.bytes(24), content }, name, node, 'one')
  }

  /** Returns an envelope with `content` bytes that the checkers know. The caller sends it. */
  create(content: number): EnvelopeRecord {
    const name = `tx${this.records.length}`
    return this.register({ name, signer: this.rng.pick(this.signers), nonce: this.rng.bytes(24), content }, name)
  }

  private register(input: EnvelopeInput, txId: string): EnvelopeRecord {
    const record = createRecord(input, this.world.plan.peers > 0 ? undefined : txId)
    this.records.push(record)
    this.bySignature.set(signatureKey(record.bytes), record)
    return record
  }

  private submit(input: EnvelopeInput, txId: string, node: SimNode | undefined, routing: LoadTraits['routing']): EnvelopeRecord {
    const record = this.register(input, txId)
    this.waiting++
    const first = node ?? this.rng.pick(this.world.serving)
    if (routing === 'one') this.pinned.set(record, first)
    if (routing === 'one' || routing === 'all')
      this.world.count(`envelopes sent to ${routing === 'one' ? 'one orderer only' : 'all orderers'}`)
    this.attempt(record, first)
    if (routing === 'all' && !first.faulty) {
      // One orderer's refusal says nothing about the other copies.
      record.unknown = true
      for (const other of this.world.nodes) if (other !== first) this.attempt(record, other)
    }
    return record
  }

  private attempt(record: EnvelopeRecord, node: SimNode): void {
    const { scheduler, plan } = this.world
    const { incarnation: life, host } = node
    record.attempts++
    if (life === undefined || host === undefined || node.state !== 'up') {
      this.retryLater(record)
      return
    }
    if (node.faulty) {
      // No answer of this node proves anything, so the client asks an honest one later.
      record.unknown = true
      scheduler.after(0.05, life, () => void host.broadcast(record.bytes).catch(() => {}))
      this.retryLater(record)
      return
    }
    let answered = false
    let overdue = false
    const abort = this.rng.chance(plan.load.aborts) ? new AbortController() : undefined
    // The event belongs to the node, so a paused node handles it later and a dead node never does.
    scheduler.after(0.05, life, () => {
      scheduler.trace.log(node.name, () => `is asked to order ${record.name}`, 'client')
      host.broadcast(record.bytes, abort?.signal).then(
        ({ blockNumber }) => {
          if (!life.alive) return
          answered = true
          this.acknowledge(record, node, blockNumber)
        },
        (error: unknown) => {
          if (!life.alive) return
          answered = true
          this.rejected(record, node, error, overdue)
        },
      )
    })
    const timeout = plan.load.patience * this.rng.between(0.8, 1.2)
    const deadline =
      scheduler.now + timeout * Math.min(2 ** Math.max(0, record.overdue - FIXED_TIMEOUT_ATTEMPTS), MAX_TIMEOUT_FACTOR)
    const poll = (): void => {
      if (answered) return
      // A client notices a dead process because the connection closes.
      if (life.alive && scheduler.now < deadline) {
        scheduler.after(timeout, undefined, poll)
        return
      }
      overdue = true
      record.overdue++
      record.unknown = true
      abort?.abort()
      if (record.state === 'waiting') this.retry(record)
    }
    scheduler.after(timeout, undefined, poll)
  }

  private acknowledge(record: EnvelopeRecord, node: SimNode, blockNumber: number): void {
    const world = this.world
    world.checker.acknowledged(node.name, record, blockNumber)
    world.trace.mix(blockNumber)
    world.trace.log(node.name, () => `acknowledged ${record.name} in block ${blockNumber}`, 'client')
    if (record.acknowledgedIn === undefined) {
      record.acknowledgedIn = blockNumber
      this.acknowledged++
      world.count('acknowledged')
      if (this.rng.chance(world.plan.load.repeats) && !world.healed) this.retryLater(record)
    }
    if (record.state !== 'waiting') return
    record.state = 'acknowledged'
    this.waiting--
  }

  /** Handles a rejected attempt. `overdue` means that the attempt had timed out, so another attempt is in flight. */
  private rejected(record: EnvelopeRecord, node: SimNode, error: unknown, overdue: boolean): void {
    const world = this.world
    if (!(error instanceof HeddleError)) {
      world.violate('typed errors', `${node.name} refused ${record.name} with ${String(error)}`)
      return
    }
    const { code } = error as OrderError
    world.trace.mixText(code)
    world.trace.log(node.name, () => `refused ${record.name}: ${code}`, 'client')
    world.count(`answers ${code}`)
    if (error.duty !== 'retry') record.unknown = true
    if (record.state !== 'waiting') return
    if (error.duty === 'fix-input') {
      const isTooLarge = code === 'ORDER_TOO_LARGE' && record.size > SMALL_LIMIT_BYTES
      const isDuplicate =
        code === 'ORDER_DUPLICATE_TRANSACTION' &&
        this.records.some((each) => (each !== record || each.sharesId) && each.txId === record.txId)
      if (!isTooLarge && !isDuplicate)
        world.violate('duties', `${node.name} refused ${record.name}, which is good, with ${code}: ${error.message}`)
      this.end(record, 'refused')
    } else if (overdue) return
    else if (error.duty === 'retry' && !record.unknown && this.rng.chance(world.plan.load.givesUp)) {
      this.end(record, 'gave up')
    } else this.retryLater(record)
  }

  private end(record: EnvelopeRecord, state: 'refused' | 'gave up'): void {
    record.state = state
    this.waiting--
  }

  private retryLater(record: EnvelopeRecord): void {
    const { scheduler, plan } = this.world
    const { beat } = plan.load
    const backoff = backoffDelay(record.attempts, INITIAL_BACKOFF_MS, MAX_BACKOFF_MS) * this.rng.between(0.5, 1.5)
    const late = beat === 0 ? 0 : beat - ((scheduler.now + backoff) % beat)
    scheduler.after(backoff + late, undefined, () => this.retry(record))
  }

  private retry(record: EnvelopeRecord): void {
    const { serving } = this.world
    const pinned = this.pinned.get(record)
    this.attempt(record, pinned !== undefined && serving.includes(pinned) ? pinned : this.rng.pick(serving))
  }
}

/** @param plainId The transaction ID to use when no peer validates it. */
function createRecord(parts: EnvelopeInput, plainId: string | undefined): EnvelopeRecord {
  const { name, signer, nonce } = parts
  const encoded = plainId === undefined ? transactionEnvelope(parts) : plainEnvelope(parts, plainId)
  return {
    ...encoded,
    name,
    signer,
    nonce,
    blocks: [],
    state: 'waiting',
    attempts: 0,
    overdue: 0,
    unknown: false,
    acknowledgedIn: undefined,
  }
}

/** The signature is the last field of an encoded envelope. */
function signatureKey(bytes: Uint8Array): string {
  return Buffer.from(bytes.buffer, bytes.byteOffset + bytes.length - 24, 24).toString('latin1')
}

/** Returns the times at which envelopes are sent. */
function arrivals(shape: 'steady' | 'bursts' | 'waves', count: number, duration: number, rng: Rng): number[] {
  const end = duration * 0.99
  if (shape === 'steady') return Array.from({ length: count }, () => rng.between(0, end))
  const times: number[] = []
  if (shape === 'bursts') {
    while (times.length < count) {
      const at = rng.between(0, end)
      const width = rng.pick([0, 0, 10, 300])
      const size = Math.min(Math.round(rng.magnitude(1, 200)), count - times.length)
      for (let i = 0; i < size; i++) times.push(at + rng.between(0, width))
    }
    return times
  }
  const period = rng.magnitude(5_000, 200_000)
  while (times.length < count) {
    const at = rng.between(0, end)
    if (rng.chance(0.5 + 0.5 * Math.sin((2 * Math.PI * at) / period))) times.push(at)
  }
  return times
}

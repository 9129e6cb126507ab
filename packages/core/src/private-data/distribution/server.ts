import { HeddleError } from '@heddle/api'
import { mayHaveRole } from '@heddle/api/internal/channel/roles'
import { isVerdict } from '@heddle/api/internal/model/errors'
import { rolePrincipal } from '@heddle/api/internal/model/messages/msp-principal'
import type { BlockWriteSet, PrivateWriteSet } from '@heddle/api/internal/ports/private-data'
import { decoded, defaultDecodeLimits, MSPRoleType, sha256 } from '@heddle/api/model'
import type { RemoteNode } from '@heddle/api/transport'
import type { Environment } from '@heddle/api/utilities'
import { sleep } from '@heddle/api/utilities'
import type { Committer } from '../../commit/pipeline/committer.ts'
import type { InteropRules } from '../../extension-points/interop-rules.ts'
import { NodeError } from '../../node/errors.ts'
import { channelMember } from '../../node/peer/channel-member.ts'
import { type HashedWriteSet, hashedWriteSets } from '../block-writes.ts'
import { type Collection, isCollectionMember, type TrustedMember } from '../collections.ts'
import { findCopy, mayHaveCopies } from '../copies.ts'
import { PrivateDataError } from './errors.ts'
import { MAX_BATCH_SETS, MAX_EXAMINED_BYTES, MAX_NAME_LENGTH, MAX_REQUESTS_PER_PEER, MAX_RESPONSE_BYTES } from './limits.ts'
import type { MspTrust } from './msp-trust.ts'
import type { PeerExchange } from './peer-exchange.ts'
import {
  type Answer,
  type AnswerInput,
  OFFER,
  PULL,
  type Reference,
  type ReferenceInput,
  Request,
  Response,
  Status,
} from './protocol.ts'

const REQUEST_LIMITS = { ...defaultDecodeLimits, maxElements: MAX_BATCH_SETS }

/** An authenticated request. */
interface Call extends Request {
  readonly from: RemoteNode
  readonly signal: AbortSignal
}

/** The write sets of the block that a pull has named last, by transaction. */
interface ReadBlock {
  readonly number: number
  readonly sets: ReadonlyMap<number, readonly BlockWriteSet[]>
  hashed?: ReadonlyMap<number, readonly HashedWriteSet[]>
}

/** Answers the offers and pulls of other peers. Every request is checked against the current channel config and collection definitions. */
export class PrivateDataServer {
  /** The number of requests in flight, by caller. */
  private readonly callers = new Map<string, number>()
  private readonly running = new Set<Promise<unknown>>()
  private readonly stopping = new AbortController()

  constructor(
    private readonly exchange: PeerExchange,
    private readonly committer: Pick<Committer, 'config' | 'committed' | 'reach'>,
    private readonly trust: () => MspTrust,
    private readonly environment: Pick<Environment, 'clock' | 'transport'>,
    private readonly interop: Pick<InteropRules, 'hasForeignNodes'>,
  ) {}

  start(): void {
    const { transport } = this.environment
    const { channel } = this.exchange.ledger
    const handle = (service: string, answer: (call: Call) => Promise<AnswerInput[]>): void =>
      transport.onRequest(service, channel, async (from, bytes, signal) =>
        Response.encode({
          answers: await this.serve(from, () => decoded(() => Request.decode(bytes, REQUEST_LIMITS)), signal, answer),
        }),
      )
    handle(OFFER, (call) => this.accept(call))
    handle(PULL, (call) => this.supply(call))
  }

  /** Answers a pull that did not come over the transport. The answers may end early, after at least one. */
  pullFor(from: RemoteNode, references: readonly ReferenceInput[]): Promise<AnswerInput[]> {
    return this.serve(
      from,
      () => Request.create({ references }),
      this.stopping.signal,
      (call) => this.supply(call),
    )
  }

  /** Answers an offer that came with its write sets, from a peer at a height. */
  pushFrom(
    from: RemoteNode,
    sets: readonly (PrivateWriteSet & { readonly txId: string })[],
    height: number,
  ): Promise<AnswerInput[]> {
    const request = () => Request.create({ height, references: sets.map((set) => ({ ...set, hash: sha256(set.rwset) })) })
    return this.serve(from, request, this.stopping.signal, (call) => this.accept(call, sets))
  }

  /** Resolves when no request uses the stores anymore. */
  async stop(): Promise<void> {
    for (const service of [OFFER, PULL]) this.environment.transport.withdraw(service, this.exchange.ledger.channel)
    this.stopping.abort()
    await Promise.allSettled(this.running)
  }

  /** Waits briefly for this peer to reach the height of another, within the time that the other waits for a response. */
  async catchUp(height: number, ...signals: AbortSignal[]): Promise<void> {
    const done = new AbortController()
    const signal = AbortSignal.any([done.signal, this.stopping.signal, ...signals])
    await Promise.race([this.committer.reach(height, signal), sleep(this.environment.clock, this.exchange.timeoutMs / 2, signal)])
    done.abort()
  }

  private async serve(
    from: RemoteNode,
    read: () => Request | undefined,
    signal: AbortSignal,
    answer: (call: Call) => Promise<AnswerInput[]>,
  ) {
    const { callers, exchange } = this
    this.authenticate(from)
    const inFlight = callers.get(from.name) ?? 0
    if (inFlight >= MAX_REQUESTS_PER_PEER) {
      exchange.metrics.refused('busy', from.name)
      throw new PrivateDataError('PRIVATE_DATA_PEER_BUSY', `${from.name} has ${inFlight} requests in flight`, { node: from.name })
    }
    const request = read()
    if (request === undefined || !request.references.every(isWellFormed)) {
      exchange.metrics.refused('malformed', from.name)
      throw new NodeError('NODE_BAD_CALL', 'malformed request for private data')
    }
    callers.set(from.name, inFlight + 1)
    const answering = answer({ ...request, from, signal })
    this.running.add(answering)
    try {
      return await answering
    } finally {
      this.running.delete(answering)
      const left = callers.get(from.name)! - 1
      if (left === 0) callers.delete(from.name)
      else callers.set(from.name, left)
    }
  }

  /** Returns the caller if it is a trusted peer of the channel. Clients and orderers never get or supply private data here. */
  private authenticate(from: RemoteNode): TrustedMember {
    const { config } = this.committer
    let reason = 'its certificate does not have the peer role'
    try {
      channelMember(from.identity, config, this.environment.clock.now())
      const member = this.trust().member(from.identity)
      if (member === undefined) reason = 'its certificate depends on a change of its MSP that this peer has not accepted'
      else if (this.isPeer(member)) return member
    } catch (error) {
      if (!isVerdict(error)) throw error
      reason = error.message
    }
    this.exchange.metrics.refused('not_a_peer', from.name)
    const message = `${from.name} may not exchange private data on channel ${config.channel}: ${reason}`
    throw new PrivateDataError('PRIVATE_DATA_PEER_REFUSED', message, { node: from.name })
  }

  private isPeer({ identity, membership }: TrustedMember): boolean {
    if (membership.satisfies(identity, rolePrincipal(identity.mspId, MSPRoleType.PEER))) return true
    // Fabric's networks often have MSPs without roles, in which any member may act as a peer.
    return this.interop.hasForeignNodes && mayHaveRole(membership, identity, 'peer')
  }

  /** Answers a pull. This is the only place from which values leave the peer for another one. */
  private async supply(call: Call): Promise<AnswerInput[]> {
    const isMember = (collection: Collection): boolean => {
      const { identity, membership } = this.authenticate(call.from)
      return isCollectionMember(collection, identity, membership)
    }
    const { definitions, height } = await this.eligible(call, isMember)
    const answers = await this.read(call, definitions, height)
    // Blocks commit while the values are read. Rules that are applied afterwards are at least as new as every value.
    const current = await this.definitions(call, isMember)
    return answers.map((answer, index) => (current[index] === undefined ? { status: Status.NOT_A_MEMBER } : answer))
  }

  /** Returns the write sets of the first references of a pull: as many as fit in a response, and in the work that it may cause. */
  private async read(call: Call, definitions: readonly (Collection | undefined)[], height: number): Promise<AnswerInput[]> {
    const { store, ledger } = this.exchange
    const answers: AnswerInput[] = []
    let block: ReadBlock | undefined
    let examinedBytes = 0
    const committed = async ({
      namespace,
      collection,
      hash,
      blockNumber,
      txNumber,
    }: Reference): Promise<Uint8Array | undefined> => {
      const number = Number(blockNumber)
      if (block?.number !== number) {
        const sets = await ledger.privateData.get(number)
        examinedBytes += sets.reduce((sum, { rwset }) => sum + rwset.length, 0)
        block = { number, sets: Map.groupBy(sets, (set) => set.txNumber) }
      }
      const held = block.sets.get(txNumber) ?? []
      let rwset = held.find((set) => set.namespace === namespace && set.collection === collection)?.rwset
      if (rwset === undefined && mayHaveCopies({ namespace, collection }) && held.some(mayHaveCopies)) {
        if (block.hashed === undefined) {
          const stored = await ledger.blocks.get(number)
          examinedBytes += stored?.dataBytes ?? 0
          block.hashed = Map.groupBy(stored ? hashedWriteSets(stored) : [], (set) => set.txNumber)
        }
        rwset = findCopy({ namespace, collection }, block.hashed.get(txNumber) ?? [], held)?.rwset
      }
      if (hash.length > 0) examinedBytes += rwset?.length ?? 0
      // A set from which keys were purged no longer has its hash. Reconciliation names no hash, and verifies key by key.
      return rwset !== undefined && (hash.length === 0 || Buffer.compare(sha256(rwset), hash) === 0) ? rwset : undefined
    }
    let bytes = 0
    for (const [index, reference] of call.references.entries()) {
      if (definitions[index] === undefined) {
        answers.push({ status: Status.NOT_A_MEMBER })
        continue
      }
      // The transient store comes first, because a write set leaves it only after the ledger has it.
      const rwset = store.get(reference, height) ?? (await committed(reference))
      bytes += rwset?.length ?? 0
      if (answers.length > 0 && (bytes > MAX_RESPONSE_BYTES || call.signal.aborted || this.stopping.signal.aborted)) break
      answers.push(rwset === undefined ? { status: Status.MISSING } : { status: Status.OK, rwset })
      if (examinedBytes > MAX_EXAMINED_BYTES) break
    }
    return answers
  }

  /** Answers an offer. As in Fabric, the sender need not be a member: any peer may endorse a transaction that only writes. */
  private async accept(call: Call, pushed?: readonly PrivateWriteSet[]): Promise<AnswerInput[]> {
    const { exchange } = this
    const { store, metrics } = exchange
    const sender = this.authenticate(call.from).identity
    const { definitions } = await this.eligible(call, (collection) => exchange.isMember(collection))
    const statuses = definitions.map((definition): number => (definition === undefined ? Status.NOT_A_MEMBER : Status.MISSING))
    const writes: Promise<unknown>[] = []
    const acknowledge = (index: number, durable: Promise<void>): void => {
      const failed = (err: unknown): void => metrics.logger.error({ err }, 'failed to write to the transient store')
      writes.push(durable.then(() => (statuses[index] = Status.OK), failed))
    }
    const { mspIds } = this.committer.config.membership
    const wanted = call.references.flatMap((reference, index) => {
      if (definitions[index] === undefined) return []
      const durable = store.durable(reference)
      if (durable !== undefined) acknowledge(index, durable)
      // The sender must not be able to invent accounts, each of which would get a share of the store.
      const creator = mspIds.includes(reference.creator) ? reference.creator : sender.mspId
      return durable === undefined ? [{ ...reference, creator, index }] : []
    })
    const receive = (reference: (typeof wanted)[number], { rwset }: Pick<Answer, 'rwset'>): void => {
      const { index } = reference
      if (Buffer.compare(sha256(rwset), reference.hash) !== 0) {
        metrics.refused('hash_mismatch', call.from.name)
        return
      }
      try {
        acknowledge(index, exchange.keep(reference, rwset, definitions[index], sender.mspId, Number(call.height)))
        metrics.received.push.add()
      } catch (error) {
        if (!(error instanceof HeddleError) || error.code !== 'TRANSIENT_STORE_FULL') throw error
        statuses[index] = Status.STORE_FULL
      }
    }
    try {
      if (pushed !== undefined) for (const reference of wanted) receive(reference, pushed[reference.index]!)
      else if (wanted.length > 0) await exchange.peers.pull(call.from.name, wanted, this.stopping.signal, receive)
    } finally {
      await Promise.all([...writes, exchange.sweeper.releaseCommitted(wanted.map(({ txId }) => txId))])
    }
    return statuses.map((status) => ({ status }))
  }

  /**
   * Like `definitions`, but before it rejects any reference, it briefly waits for the caller's height, because the definition may
   * be in a block that this peer is about to commit. The definitions are at least as new as the returned height.
   */
  private async eligible(call: Call, allows: (collection: Collection) => boolean) {
    let height = this.committer.committed
    const isBehind = height < call.height
    let definitions = await this.definitions(call, allows)
    if (isBehind && definitions.includes(undefined)) {
      await this.catchUp(Number(call.height), call.signal)
      height = this.committer.committed
      definitions = await this.definitions(call, allows)
    }
    const refused = definitions.filter((definition) => definition === undefined).length
    if (refused > 0) this.exchange.metrics.refused('not_a_member', call.from.name, refused)
    return { definitions, height }
  }

  /** Returns the current definition of each reference's collection; undefined for those that `allows` rejects. */
  private async definitions(call: Call, allows: (collection: Collection) => boolean): Promise<(Collection | undefined)[]> {
    const definitions = await Promise.all(call.references.map((reference) => this.exchange.collections.get(reference)))
    const allowed = new Set([...new Set(definitions)].filter((definition) => definition !== undefined && allows(definition)))
    return definitions.map((definition) => (allowed.has(definition) ? definition : undefined))
  }
}

function isWellFormed({ namespace, collection, txId, hash, creator }: Reference): boolean {
  const isName = (name: string): boolean => name.length <= MAX_NAME_LENGTH && !name.includes('\u0000')
  return [namespace, collection, txId, creator].every(isName) && hash.length <= 32
}

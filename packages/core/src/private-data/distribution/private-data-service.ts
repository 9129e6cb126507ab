import type { Identity } from '@heddle/api'
import { LIFECYCLE_NAMESPACE } from '@heddle/api/internal/model/namespace'
import type { BlockWriteSet, PrivateWriteSet } from '@heddle/api/internal/ports/private-data'
import { coreToken } from '@heddle/api/internal/ports/tokens'
import type { Block } from '@heddle/api/ledger'
import { implicitCollectionOwner } from '@heddle/api/ledger'
import { type Environment, FairPool } from '@heddle/api/utilities'
import { pastCollections, touchesDefinitions } from '../../commit/collection-history.ts'
import type { Committer } from '../../commit/pipeline/committer.ts'
import { MAX_STREAMED_BYTES, MIN_COUNTED_BLOCK_BYTES, RESERVED_BLOCK_BYTES } from '../../deliver/limits.ts'
import type { InteropRules } from '../../extension-points/interop-rules.ts'
import type { Step } from '../../extension-points/step-recorder.ts'
import type { ValidatedBlock } from '../../validate/validated-block.ts'
import { findCollection, isCollectionMember, readCollection } from '../collections.ts'
import { PrivateDataError } from './errors.ts'
import type { MspTrust } from './msp-trust.ts'
import type { PeerExchange, PrivateDataOptions } from './peer-exchange.ts'
import { type MissingPrivateData, Reconciler } from './reconciler.ts'
import { PrivateDataServer } from './server.ts'
import type { TrustedMsps } from './trusted-msps.ts'
import { TwoCopies } from './two-copies.ts'

export const PrivateDataServiceToken = coreToken<PrivateDataService>('PrivateDataService')

/** The side of private data distribution that follows a channel's commits: it serves peers and readers, cleans up and reconciles. */
export class PrivateDataService {
  readonly server: PrivateDataServer
  private readonly reconciler: Reconciler
  private readonly twoCopies: TwoCopies | undefined
  private readonly streamed = new FairPool(MAX_STREAMED_BYTES)

  constructor(
    private readonly exchange: PeerExchange,
    private readonly committer: Committer,
    private readonly trustedMsps: TrustedMsps,
    private readonly options: PrivateDataOptions,
    environment: Environment,
    interop: InteropRules,
  ) {
    this.twoCopies =
      options.twoCopies &&
      new TwoCopies({
        ...options.twoCopies,
        self: { node: environment.transport.self, mspId: exchange.mspId },
        peers: options.peers,
        membership: () => committer.config.membership,
      })
    this.server = new PrivateDataServer(exchange, committer, () => this.trust, environment, interop)
    this.reconciler = new Reconciler(exchange, environment.clock)
    committer.onCommit((block, validated) => this.committed(block, validated))
  }

  /** Who may get private values under the current config. */
  get trust(): MspTrust {
    return this.trustedMsps.under(this.committer.config)
  }

  /**
   * Accepts one of the changes in `trust.changes` durably, and returns its MSP ID.
   *
   * @throws PrivateDataError PRIVATE_DATA_UNKNOWN_MSP_CHANGE
   */
  acceptMspChange(fingerprint: string): Promise<string> {
    return this.trustedMsps.accept(this.committer.config, fingerprint)
  }

  /** Starts to serve and ask other peers. The transport must know the channel's members by now. */
  start(): void {
    this.server.start()
    this.reconciler.request()
  }

  /** Looks for missing data now. */
  reconcile(): void {
    this.reconciler.request()
  }

  async stop(): Promise<void> {
    await Promise.all([this.server.stop(), this.reconciler.stop()])
  }

  /**
   * Distributes the private writes of an endorsement. A peer that is behind its caller may not know who was removed from a collection,
   * so it catches up first.
   *
   * @throws PrivateDataError TRANSIENT_STORE_FULL, PRIVATE_DATA_PEER_BEHIND, PRIVATE_DATA_PEER_BUSY, PRIVATE_DATA_NOT_DISTRIBUTED
   */
  async distribute(
    txId: string,
    sets: readonly PrivateWriteSet[],
    creatorMspId: string,
    height: number,
    step?: Step,
  ): Promise<void> {
    const { committer } = this
    if (committer.committed < height && sets.some(({ collection }) => implicitCollectionOwner(collection) === undefined)) {
      await this.server.catchUp(height)
      if (committer.committed < height) {
        const message = `failed to distribute private collection, txID ${txId}: the peer has ${committer.committed} of its caller's ${height} blocks`
        throw new PrivateDataError('PRIVATE_DATA_PEER_BEHIND', message, { transactionId: txId })
      }
    }
    await this.exchange.distribute(txId, sets, creatorMspId, this.twoCopies, step)
  }

  /** Only the owner's peers have the values of an implicit collection, so only they decide who may read them. */
  guardsImplicitCollection(chaincode: string, owner: string): boolean {
    return owner === this.exchange.mspId && this.options.sharedImplicitCollections?.includes(chaincode) !== true
  }

  /** Returns the gaps in the collections of which the peer's organization is a member. */
  missing(): Promise<MissingPrivateData[]> {
    return this.reconciler.missing()
  }

  /** The collections in which values were missing lately, as `CHAINCODE/COLLECTION`. A peer can do without those of `_lifecycle`. */
  get incomplete(): readonly string[] {
    return this.reconciler.knownGaps.flatMap(({ namespace, name }) =>
      namespace === LIFECYCLE_NAMESPACE ? [] : `${namespace}/${name}`,
    )
  }

  /**
   * Returns the write sets of a committed block that a reader of the channel may see now.
   *
   * @param reader a serialized identity. One that the peer does not trust sees nothing.
   */
  async readable(blockNumber: number, reader: Uint8Array): Promise<BlockWriteSet[]> {
    const decisions = new Map<string, boolean>()
    const sets: BlockWriteSet[] = []
    for (const set of await this.exchange.ledger.privateData.get(blockNumber)) {
      const name = `${set.namespace}\u0000${set.collection}`
      if (!decisions.has(name)) decisions.set(name, await this.mayStream(set, reader))
      if (decisions.get(name) === true) sets.push(set)
    }
    return sets.sort((a, b) => a.txNumber - b.txNumber)
  }

  /**
   * Yields the result of `readable` once, for a stream. As with the block itself, this waits while the reader has used its share of
   * memory, and the write sets count until the stream goes on. It yields nothing if the signal aborts first.
   */
  async *stream(blockNumber: number, reader: Identity, signal: AbortSignal): AsyncGenerator<readonly BlockWriteSet[]> {
    const lease = await this.streamed.acquire(reader, RESERVED_BLOCK_BYTES, signal).catch(() => undefined)
    if (lease === undefined) return
    const release = (): void => lease.release()
    try {
      const sets = await this.readable(blockNumber, reader.bytes)
      if (signal.aborted) return
      // A reader that aborts may never resume the generator.
      signal.addEventListener('abort', release)
      const bytes = sets.reduce((sum, { rwset }) => sum + rwset.length, 0)
      if (bytes < MIN_COUNTED_BLOCK_BYTES) release()
      else lease.resize(bytes)
      yield sets
    } finally {
      signal.removeEventListener('abort', release)
      release()
    }
  }

  /**
   * Members may read. As in Fabric (core/peer/deliverevents.go), so may others unless the collection is `memberOnlyRead`. Unlike
   * in Fabric, the current definition decides, and that exception covers neither removed members nor implicit collections.
   */
  private async mayStream({ namespace, collection: name }: BlockWriteSet, serialized: Uint8Array): Promise<boolean> {
    const { state } = this.exchange.ledger
    // The cache of definitions is cleared a moment after a commit, which a stream may already have seen.
    const collection = await readCollection(state, namespace, name)
    const trusted = this.trust.member(serialized)
    if (collection === undefined || trusted === undefined) return false
    const { identity: reader, membership } = trusted
    if (isCollectionMember(collection, reader, membership)) return true
    if (collection.memberOnlyRead || collection.memberPolicy === undefined) return false
    for await (const configs of pastCollections(state, namespace)) {
      const earlier = findCollection(configs, namespace, name)
      const wasRemoved = earlier?.members.includes(reader.mspId) === true && !collection.members.includes(reader.mspId)
      if (wasRemoved) return false
    }
    return true
  }

  private committed(block: Block, validated: ValidatedBlock): void {
    const { exchange } = this
    const changesDefinitions = touchesDefinitions(validated.updates)
    if (changesDefinitions) exchange.collections.clear()
    exchange.committed(block, validated)
    if (changesDefinitions || exchange.lastIncompleteBlock === block.number) this.reconciler.request()
  }
}

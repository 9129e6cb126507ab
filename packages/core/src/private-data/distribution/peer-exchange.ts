import { HeddleError } from '@heddle/api'
import { WorkSlices } from '@heddle/api/internal/concurrency/work-slices'
import { LIFECYCLE_NAMESPACE } from '@heddle/api/internal/model/namespace'
import { MAX_ENDORSEMENTS } from '@heddle/api/internal/model/protocol-limits'
import type { BlockWriteSet, PrivateWriteSet } from '@heddle/api/internal/ports/private-data'
import type { Block } from '@heddle/api/ledger'
import { decoded, SerializedIdentity, sha256 } from '@heddle/api/model'
import type { Environment } from '@heddle/api/utilities'
import type { PeerLedger } from '../../commit/peer-ledger.ts'
import type { Step } from '../../extension-points/step-recorder.ts'
import type { ValidatedBlock } from '../../validate/validated-block.ts'
import type { Collection } from '../collections.ts'
import type { PrivateDataExchange, WantedWriteSet } from '../exchange.ts'
import { CollectionCache } from './collection-cache.ts'
import { TRANSIENT_RETENTION_BLOCKS } from './limits.ts'
import { PrivateDataMetrics } from './metrics.ts'
import { Pusher } from './pusher.ts'
import { type PeerName, RemotePeers } from './remote-peers.ts'
import { TransientFiles } from './transient-files.ts'
import { TransientStore, type WriteSetId } from './transient-store.ts'
import { TransientSweeper } from './transient-sweeper.ts'
import type { TwoCopies, TwoCopiesDeps } from './two-copies.ts'

/** What the distribution of private data needs from the network's configuration. */
export interface PrivateDataOptions {
  /** Returns the peers that may have joined the channel, in this process and in others. */
  readonly peers: () => readonly PeerName[]
  /** The timeout of a request to another peer. */
  readonly timeoutMs: number
  readonly transientStoreBytes: number
  /** Present if the peer requires two copies of each value that it endorses. */
  readonly twoCopies?: Pick<TwoCopiesDeps, 'identityOf'> | undefined
  /** The chaincodes that may read the implicit collection of the peer's organization for clients of others. */
  readonly sharedImplicitCollections?: readonly string[] | undefined
}

export interface PeerExchangeDeps extends PrivateDataOptions {
  readonly mspId: string
  readonly environment: Environment
  readonly ledger: PeerLedger
  /** The folder of the transient store on the environment's disk. */
  readonly folder: string
}

const WANTED_SET_STEPS = 10

/** A write set that a commit lacks, and the peers that are left to ask for it. */
interface Pull extends WantedWriteSet {
  readonly blockNumber: number
  readonly candidates: string[]
  isFound: boolean
}

/** The side of private data distribution that the endorser and the committer of a channel call: store and push, then find or pull. */
export class PeerExchange implements PrivateDataExchange {
  readonly mspId: string
  readonly ledger: PeerLedger
  readonly metrics: PrivateDataMetrics
  readonly collections: CollectionCache
  readonly peers: RemotePeers
  readonly store: TransientStore
  readonly sweeper: TransientSweeper
  readonly timeoutMs: number
  /** The last block for which `collect` did not find a write set that the peer should have. */
  lastIncompleteBlock = -1
  private readonly pusher: Pusher

  private constructor(deps: PeerExchangeDeps) {
    const { environment, ledger, folder } = deps
    const { channel } = ledger
    this.mspId = deps.mspId
    this.ledger = ledger
    this.timeoutMs = deps.timeoutMs
    const metrics = new PrivateDataMetrics(channel, environment)
    this.metrics = metrics
    this.collections = new CollectionCache(ledger.state)
    this.peers = new RemotePeers({ ...deps, channel, height: () => ledger.height })
    this.pusher = new Pusher(channel, this.peers)
    const files = new TransientFiles(environment.disk, folder, metrics.logger)
    this.store = new TransientStore(files, environment.clock, deps.transientStoreBytes, () => metrics.evicted.add())
    this.sweeper = new TransientSweeper({ store: this.store, files, folder, ledger, environment, metrics })
  }

  /** @throws PrivateDataError TRANSIENT_STORE_FORMAT_UNKNOWN */
  static async open(deps: PeerExchangeDeps): Promise<PeerExchange> {
    const exchange = new PeerExchange(deps)
    await exchange.sweeper.open()
    return exchange
  }

  /**
   * Stores and pushes the write sets of a transaction. The peer signs its endorsement only if this resolves.
   *
   * @param twoCopies undefined if the peer does not require them
   * @throws PrivateDataError TRANSIENT_STORE_FULL, PRIVATE_DATA_NOT_DISTRIBUTED, PRIVATE_DATA_PEER_BUSY
   */
  async distribute(
    txId: string,
    sets: readonly PrivateWriteSet[],
    creator: string,
    twoCopies: TwoCopies | undefined,
    step?: Step,
  ): Promise<void> {
    await Promise.all(
      sets.map(async ({ namespace, collection, rwset }) => {
        const id = { txId, namespace, collection, hash: sha256(rwset), creator }
        const definition = await this.collections.get(id)
        const minimum = (definition && twoCopies?.needed(definition, rwset, sets)) ?? 0
        // The local sync overlaps with those of the other peers.
        const durable = this.keep(id, rwset, definition, this.mspId)
        await Promise.all([durable, definition && this.pusher.push(id, definition, minimum, step)])
      }),
    )
    await this.sweeper.releaseCommitted([txId])
  }

  async collect(blockNumber: number, wanted: readonly WantedWriteSet[], signal: AbortSignal): Promise<readonly BlockWriteSet[]> {
    const found: BlockWriteSet[] = []
    const pulls: Pull[] = []
    const candidates = new Map<object, readonly string[]>()
    const taken = new Set<Uint8Array>()
    const slices = new WorkSlices()
    for (const set of wanted) {
      await slices.spend(WANTED_SET_STEPS)
      const rwset = this.store.get(set)
      // The state does not need the values of an invalid transaction. They are kept if they are at hand, but only once, because a block
      // can repeat a transaction ID. Its collections need not exist, and looking each one up would read the chaincode's definition again.
      if (!set.isValid && (rwset === undefined || taken.has(rwset))) continue
      const definition = await this.collections.get(set)
      if (!this.isMember(definition)) continue
      if (rwset !== undefined) {
        taken.add(rwset)
        found.push(blockWriteSet(set, rwset))
        continue
      }
      // A peer can derive most approvals by itself, so reconciliation is soon enough for them.
      const nodes = set.namespace === LIFECYCLE_NAMESPACE ? [] : this.holders(set, definition, candidates)
      pulls.push({ ...set, blockNumber, candidates: nodes, isFound: false })
    }
    if (pulls.length > 0) await this.pull(pulls, found, signal)
    if (pulls.some(({ isFound }) => !isFound)) this.lastIncompleteBlock = blockNumber
    return found
  }

  /** Drops the write sets of a block's transactions from the transient store. */
  committed(block: Block, validated: ValidatedBlock): void {
    const { store } = this
    const { updates } = validated
    if (store.bytes > 0) for (const txId of validated.txIds) store.release(txId)
    this.sweeper.committed(block, store.bytes > 0 && updates.hashedNamespaces().length > 0)
  }

  /** Whether this peer's organization is a member of a collection. */
  isMember(collection: Collection | undefined): collection is Collection {
    return collection?.members.includes(this.mspId) === true
  }

  /**
   * Puts a write set into the transient store, and resolves when it is durable.
   *
   * @param endorser the MSP ID of the peer that it comes from
   * @throws PrivateDataError TRANSIENT_STORE_FULL, synchronously
   */
  keep(
    id: WriteSetId & { creator: string },
    rwset: Uint8Array,
    definition: Collection | undefined,
    endorser: string,
    offeredAtHeight = 0,
  ): Promise<void> {
    const { txId, namespace, collection, hash } = id
    const { height } = this.ledger
    const lifetime = Math.min(TRANSIENT_RETENTION_BLOCKS, (definition?.blockToLive || Number.POSITIVE_INFINITY) + 2)
    const account = `${id.creator} through ${endorser}`
    try {
      const durable = this.store.put({
        txId,
        namespace,
        collection,
        hash,
        rwset,
        account,
        height,
        offeredAtHeight,
        expiresAtHeight: height + lifetime,
        isMember: this.isMember(definition),
      })
      this.sweeper.schedule()
      return durable
    } catch (error) {
      if (error instanceof HeddleError && error.code === 'TRANSIENT_STORE_FULL') this.metrics.refused('store_full', account)
      throw error
    }
  }

  async close(): Promise<void> {
    this.peers.stop()
    await this.sweeper.close()
  }

  /** Returns the peers that may hold a write set: those of its endorsers' organizations, which need not be members, and then the members. */
  private holders({ endorsements }: WantedWriteSet, { members }: Collection, cache: Map<object, readonly string[]>): string[] {
    const mspIdOf = ({ endorser }: (typeof endorsements)[number]) =>
      decoded(() => SerializedIdentity.decode(endorser).mspid) ?? []
    const endorsing =
      cache.get(endorsements) ?? this.peers.of([...new Set(endorsements.slice(0, MAX_ENDORSEMENTS).flatMap(mspIdOf))])
    const inCollection = cache.get(members) ?? this.peers.of(members)
    cache.set(endorsements, endorsing).set(members, inCollection)
    return [...new Set([...endorsing, ...inCollection])]
  }

  /**
   * Asks each candidate once. An endorser stores a write set before it signs, so a peer that lacks it now is not about to get it, and
   * waiting longer would only hold up the channel. Reconciliation takes over from here.
   */
  private async pull(pulls: readonly Pull[], found: BlockWriteSet[], signal: AbortSignal): Promise<void> {
    const { peers, metrics } = this
    const failed = new Set<string>()
    const ask = (node: string, batch: readonly Pull[]): Promise<void> =>
      peers.pull(node, batch, signal, (pull, { rwset }) => {
        pull.isFound = Buffer.compare(sha256(rwset), pull.hash) === 0
        if (!pull.isFound) return metrics.refused('hash_mismatch', node)
        // A view would keep the whole response, which its sender may have padded.
        found.push(blockWriteSet(pull, new Uint8Array(rwset)))
        metrics.received.pull.add()
      })
    while (!signal.aborted) {
      const round = Map.groupBy(
        pulls.filter(({ isFound }) => !isFound),
        ({ candidates }) => {
          while (candidates.length > 0 && (failed.has(candidates[0]!) || peers.isSlow(candidates[0]!))) candidates.shift()
          return candidates.shift()
        },
      )
      round.delete(undefined)
      if (round.size === 0) return
      const requests = [...round].map(([node, batch]) =>
        ask(node!, batch).catch((err: unknown) => {
          failed.add(node!)
          metrics.logger.debug({ err, from: node }, 'failed to pull private data')
        }),
      )
      await Promise.all(requests)
    }
  }
}

function blockWriteSet({ txNumber, namespace, collection }: WantedWriteSet, rwset: Uint8Array): BlockWriteSet {
  return { txNumber, namespace, collection, rwset }
}

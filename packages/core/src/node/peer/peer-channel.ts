import type { BlockStore } from '@heddle/api/block-store'
import { ChaincodeError } from '@heddle/api/chaincode-runtime'
import type { HistoryStore } from '@heddle/api/internal/ports/history'
import { coreToken, PortTokens } from '@heddle/api/internal/ports/tokens'
import type { Environment } from '@heddle/api/utilities'
import type { ChannelConfig } from '../../channel/config/channel-config.ts'
import { encodeLists } from '../../channel/config/listed-nodes.ts'
import { type Committer, CommitterToken } from '../../commit/pipeline/committer.ts'
import { type DisseminationHost, DisseminationHostToken } from '../../deliver/peer/dissemination-host.ts'
import { OrdererHeightTracker } from '../../deliver/peer/orderer-height-tracker.ts'
import type { EndorserChannel } from '../../endorse/endorser-channel.ts'
import type { ConflictAvoidance } from '../../extension-points/conflict-avoidance.ts'
import { ConflictAvoidanceToken } from '../../extension-points/conflict-avoidance.ts'
import type { InteropRules } from '../../extension-points/interop-rules.ts'
import { InteropRulesToken } from '../../extension-points/interop-rules.ts'
import type { ProblemReport } from '../../extension-points/problem-report.ts'
import { ProblemReportToken } from '../../extension-points/problem-report.ts'
import { type StepRecorder, StepRecorderToken } from '../../extension-points/step-recorder.ts'
import { inject, injectable } from '../../injection.ts'
import { type ChaincodeRegistry, ChaincodeRegistryToken } from '../../lifecycle/running/chaincode-registry.ts'
import { type ChannelIndexes, ChannelIndexesToken } from '../../lifecycle/running/channel-indexes.ts'
import { type PrivateDataService, PrivateDataServiceToken } from '../../private-data/distribution/private-data-service.ts'
import { NodeError } from '../errors.ts'
import { type LedgerReader, LedgerReaderToken } from './ledger-reader.ts'

/** Errors that a block the peer has not committed yet may resolve. */
const MAY_BE_STALE: ReadonlySet<string> = new Set(['CHAINCODE_NOT_DEFINED', 'CHAINCODE_NOT_APPROVED', 'CHAINCODE_NOT_INSTALLED'])

/** The state of the pipeline of one channel on one peer. */
export interface PeerChannelCondition {
  readonly channel: string
  /** The number of committed blocks. */
  readonly height: number
  /** The number of the first stored block. */
  readonly first: number
  /** The number of blocks that were accepted and are not committed yet. */
  readonly pending: number
  readonly configSequence: number
  /** The height to reach while the peer is far behind the orderers, or lacks the config block with which it has joined. */
  readonly catchingUp: { readonly ordered: number } | undefined
  readonly halted: { readonly code: string; readonly message: string } | undefined
  /** Describes a damaged block that the node has read. */
  readonly damage: string | undefined
  /** Whether the peer's config has the channel in maintenance mode. Orderers may not send it that config. */
  readonly isMaintenance: boolean
}

/** Returns a readable account of a transaction as JSON data, or undefined if the ledger lacks it. */
export type ExplainTransaction = (ledger: LedgerReader, transactionId: string) => Promise<object | undefined>

export const ExplainTransactionToken = coreToken<ExplainTransaction>('ExplainTransaction')
export const PeerChannelToken = coreToken<PeerChannel>('PeerChannel')

/** One channel of a peer: its components, and whether its ledger is current enough to answer clients. */
@injectable()
export class PeerChannel {
  readonly channel: string
  readonly node: string
  readonly mspId: string
  readonly environment: Environment
  readonly ordererHeights: OrdererHeightTracker
  /** Whether the peer's organization has been a member at any time since the peer started. */
  private hasBeenMember: boolean

  constructor(
    @inject(CommitterToken) readonly committer: Committer,
    @inject(LedgerReaderToken) readonly ledger: LedgerReader,
    @inject(DisseminationHostToken) readonly host: DisseminationHost,
    @inject(PortTokens.BlockStore) private readonly blockStore: BlockStore,
    @inject(PortTokens.HistoryStore) private readonly historyStore: HistoryStore | undefined,
    @inject(ChaincodeRegistryToken) readonly chaincodes: ChaincodeRegistry,
    @inject(ChannelIndexesToken) private readonly indexes: ChannelIndexes,
    @inject(PrivateDataServiceToken) readonly privateData: PrivateDataService,
    @inject(ConflictAvoidanceToken) readonly conflicts: ConflictAvoidance,
    @inject(InteropRulesToken) readonly interop: InteropRules,
    @inject(StepRecorderToken) readonly steps: StepRecorder,
    @inject(ProblemReportToken) readonly problem: ProblemReport,
    @inject(ExplainTransactionToken) private readonly explain: ExplainTransaction,
  ) {
    this.channel = host.channel
    this.node = host.node
    this.mspId = host.mspId
    this.environment = host.environment
    this.ordererHeights = new OrdererHeightTracker({
      orderers: () => host.orderers(),
      consenters: () => host.consenters,
      committed: () => committer.committed,
      clock: host.environment.clock,
    })
    const isMember = ({ membership }: ChannelConfig): boolean => membership.mspIds.includes(host.mspId)
    this.hasBeenMember = isMember(committer.config)
    committer.onConfig((config) => {
      this.hasBeenMember ||= isMember(config)
      this.ordererHeights.configured()
    })
    committer.onCommit(() => this.ordererHeights.committed())
    indexes.start()
  }

  /** The number of committed blocks. */
  get committed(): number {
    return this.committer.committed
  }

  get config(): ChannelConfig {
    return this.committer.config
  }

  get running(): boolean {
    return this.committer.running
  }

  /** The orderers' height while the peer is far behind it. */
  get catchUpTarget(): number | undefined {
    return this.ordererHeights.catchUpTarget
  }

  /**
   * The error for clients of a peer that has not yet committed the block that admits its own organization. Its config would reject all of
   * them, or accept others in their name. Undefined once the peer has that block.
   */
  get notYetMember(): NodeError | undefined {
    if (this.hasBeenMember && this.committer.pendingJoinHeight === undefined) return undefined
    const { channel, node, mspId, committed } = this
    return new NodeError(
      'NODE_CATCHING_UP',
      `${node} has ${committed} blocks of channel ${channel}, in which ${mspId} is not a member yet; try again when it has caught up`,
      { channel, node, mspId, committed },
    )
  }

  /** Returns the hash of the block before `number`, if that is one of the newest. */
  hashBefore(number: number): Uint8Array | undefined {
    return this.blockStore.height === number ? this.blockStore.lastHash : this.committer.tail.recentBlock(number - 1)?.hash()
  }

  status(): PeerChannelCondition {
    const { committer } = this
    const ordered = committer.running ? (this.catchUpTarget ?? committer.pendingJoinHeight) : undefined
    const failure: (Error & { code?: string }) | undefined = committer.failure
    return {
      channel: this.channel,
      height: committer.committed,
      first: this.ledger.first,
      pending: committer.pending,
      configSequence: committer.config.sequence,
      catchingUp: ordered === undefined ? undefined : { ordered },
      halted: failure === undefined ? undefined : { code: failure.code ?? 'UNKNOWN', message: failure.message },
      damage: this.blockStore.damage?.message,
      isMaintenance: committer.config.ordering.maintenance,
    }
  }

  async stop(): Promise<void> {
    this.ordererHeights.stop()
    this.indexes.stop()
    this.conflicts.stop()
    await this.committer.stop()
  }

  /** Returns the channel as the peer's endorser sees it. */
  forEndorser(): EndorserChannel {
    const { committer, ledger, blockStore, chaincodes } = this
    return {
      name: this.channel,
      get config() {
        return committer.config
      },
      nodeLists: () => encodeLists(committer.config),
      view: () => ledger.rawView(),
      hasTransaction: (txId) => ledger.hasTransaction(txId),
      chaincode: (definition) => {
        const { notYetMember } = this
        if (notYetMember !== undefined) throw notYetMember
        return chaincodes.find(definition)
      },
      packageIds: () => chaincodes.packages.list().map(({ packageId }) => packageId),
      distribute: (...parameters) => this.privateData.distribute(...parameters),
      trustedMember: (identity) => this.privateData.trust.member(identity),
      guardsImplicitCollection: (chaincode, owner) => this.privateData.guardsImplicitCollection(chaincode, owner),
      acceptMspChange: (fingerprint) => this.privateData.acceptMspChange(fingerprint),
      applyIndex: (definition, query, collection) => this.indexes.apply(definition, query, collection),
      refusalOf: (rwset) => this.interop.endorsementRefusal(rwset, committer.config),
      onQuery: (namespace, query) => void this.indexes.check(namespace, query),
      history: (namespace, key, options) => ledger.history(namespace, key, options),
      blocks: {
        // Not the block store's height: a block is stored before its state, and a client that learns a height relies on the state.
        get height() {
          return ledger.height
        },
        get first() {
          return ledger.first
        },
        get base() {
          return ledger.base
        },
        get: (number) => blockStore.get(number),
        envelope: async ({ blockNumber, txNumber }) =>
          blockStore.envelope?.(blockNumber, txNumber) ?? (await blockStore.get(blockNumber))?.data[txNumber],
        byHash: (hash) => blockStore.byHash(hash),
        transaction: (txId) => blockStore.transaction(txId),
      },
      past: this.historyStore && { index: this.historyStore, indexed: () => this.commitStored() },
      missingPrivateData: () => this.privateData.missing(),
      explain: (txId) => this.explain(ledger, txId),
      steps: this.steps,
      lastConfigBlock: () => committer.configBlock,
      mapError: (cause) => this.retryableIfBehind(cause),
    }
  }

  /** Waits for the commit of a block that is stored. Its state and its history are written afterward, in either order. */
  private async commitStored(): Promise<void> {
    const { height } = this.blockStore
    await this.ledger.reach(height)
    if (this.ledger.height < height) throw new NodeError('NODE_STOPPED', `${this.node} has stopped`, { node: this.node })
  }

  /** A peer that is behind may not have reached the block that defines the chaincode. */
  private retryableIfBehind(cause: unknown): unknown {
    if (!(cause instanceof ChaincodeError) || !MAY_BE_STALE.has(cause.code) || this.ordererHeights.isCaughtUp) return cause
    const { channel, node, committed } = this
    return new NodeError(
      'NODE_CATCHING_UP',
      `${node} has ${committed} blocks of channel ${channel} and is behind; try again when it has caught up (${cause.message})`,
      { channel, node, committed, code: cause.code },
      { cause },
    )
  }
}

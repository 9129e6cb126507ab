import type { IdentityProvider } from '@heddle/api'
import type {
  AnchorPeerEndpoint,
  BlockVerdict,
  ChannelMember,
  DeliverEndpoint,
  NodeDirectory,
  PeerChannelHost,
  VerificationResult,
  VerifyBlockOptions,
} from '@heddle/api/dissemination'
import type { SignatureVerifier, SignedData, Signer } from '@heddle/api/identity'
import { coreToken, PortTokens } from '@heddle/api/internal/ports/tokens'
import type { Block } from '@heddle/api/ledger'
import type { Environment } from '@heddle/api/utilities'
import type { AnchorPeerAddress } from '../../channel/config/channel-config.ts'
import { transactionVerifier } from '../../channel/policy/transaction-signatures.ts'
import { type Committer, CommitterToken } from '../../commit/pipeline/committer.ts'
import type { ConsenterLookup, ConsenterNodes } from '../../gateway/broadcast/broadcast-endpoint.ts'
import { inject, injectable } from '../../injection.ts'
import { NodeError } from '../../node/errors.ts'
import { channelMember } from '../../node/peer/channel-member.ts'
import { type LedgerReader, LedgerReaderToken } from '../../node/peer/ledger-reader.ts'

/** How one channel of a peer finds the nodes that it gets blocks from. */
export interface BlockSources {
  orderers(): readonly DeliverEndpoint[]
  /** Without it, the peer believes the height that any orderer claims. */
  readonly consentersOf?: ConsenterLookup
  /** Where the nodes of this process find each other. */
  readonly directory: NodeDirectory
  readonly remotePeers?: PeerChannelHost['remotePeers']
  /** Whether an anchor peer address is that of a node's own transport, where no dissemination plugin listens. */
  isNodeAddress?(address: AnchorPeerAddress): boolean
}

export const BlockSourcesToken = coreToken<BlockSources>('BlockSources')
export const DisseminationHostToken = coreToken<DisseminationHost>('DisseminationHost')

/** One channel of a peer as the dissemination plugin sees it. The port documents the members. */
@injectable()
export class DisseminationHost implements PeerChannelHost {
  readonly mspId: string
  readonly directory: NodeDirectory
  readonly remotePeers: PeerChannelHost['remotePeers']
  /** The gateway raises this when the ordering service acknowledges a transaction. */
  ordered = 0

  constructor(
    @inject(PortTokens.ChannelName) readonly channel: string,
    @inject(PortTokens.NodeName) readonly node: string,
    @inject(PortTokens.Environment) readonly environment: Environment,
    @inject(PortTokens.Signer) readonly signer: Signer,
    @inject(PortTokens.IdentityProvider) private readonly identityProvider: IdentityProvider,
    @inject(CommitterToken) private readonly committer: Committer,
    @inject(LedgerReaderToken) private readonly ledger: LedgerReader,
    @inject(BlockSourcesToken) private readonly sources: BlockSources,
  ) {
    this.mspId = signer.mspId
    this.directory = sources.directory
    this.remotePeers = sources.remotePeers
  }

  get height(): number {
    return this.committer.accepted
  }

  get committed(): number {
    return this.committer.committed
  }

  get isBft(): boolean {
    return this.committer.config.ordering.quorum > 0
  }

  /** The orderers whose claims count under the current config; undefined unless the channel uses BFT ordering. */
  get consenters(): ConsenterNodes | undefined {
    return this.sources.consentersOf?.(this.channel, this.committer.config.ordering)
  }

  verifyHeader(header: Block): Promise<VerificationResult> {
    return this.committer.verifyBlock(header, { headerOnly: true })
  }

  receive(block: Block, from: string): Promise<BlockVerdict> {
    return this.committer.receive(block, from)
  }

  preverify(block: Block): void {
    this.committer.preverify(block)
  }

  verifyBlock(block: Block, options?: VerifyBlockOptions): Promise<VerificationResult> {
    return this.committer.verifyBlock(block, options)
  }

  reportFork(held: Block, other: Block): void {
    const { channel, node } = this
    const hex = (block: Block): string => Buffer.from(block.hash()).toString('hex')
    const data = { channel, node, block: other.number, held: hex(held), other: hex(other) }
    const message = `channel ${channel} of ${node} stopped: the orderers signed two blocks ${other.number}, ${data.held} and ${data.other}`
    this.committer.halt(new NodeError('PEER_CHANNEL_FORKED', message, data))
  }

  block(number: number): Promise<Block | undefined> {
    return this.ledger.block(number)
  }

  blocks(from: number, signal: AbortSignal): AsyncIterable<Block> {
    return this.ledger.blocks(from, signal)
  }

  orderers(): readonly DeliverEndpoint[] {
    return this.sources.orderers()
  }

  member(identity: Uint8Array): ChannelMember {
    return channelMember(identity, this.committer.config, this.environment.clock.now())
  }

  verify(identity: Uint8Array, message: Uint8Array, signature: Uint8Array): Promise<boolean> {
    return this.verifyWith(this.identityProvider, { identity, data: message, signature })
  }

  /** Like `verify`, for a proposal or an endorsement, which may be in the channel's signature format. */
  verifyInTransaction(signed: SignedData): Promise<boolean> {
    return this.verifyWith(transactionVerifier(this.identityProvider, this.committer.config), signed)
  }

  private async verifyWith(verifier: SignatureVerifier, { identity, data, signature }: SignedData): Promise<boolean> {
    const key = this.identityProvider.keyOf(identity)
    return key !== undefined && (await verifier.verifyAll([{ key, data, signature }]))[0] === true
  }

  anchorPeers(): readonly AnchorPeerEndpoint[] {
    return this.committer.config.organizations.application.flatMap(({ mspId, anchorPeers }) =>
      anchorPeers
        .filter((address) => this.sources.isNodeAddress?.(address) !== true)
        .map(({ host, port }) => ({ mspId, host, port })),
    )
  }

  onConfig(listener: () => void): () => void {
    return this.committer.onConfig(listener)
  }
}

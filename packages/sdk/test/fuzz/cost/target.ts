// The network under attack: one orderer and one peer with default settings and their data on disk, in this process.

import type { OrderingService } from '@heddle/api'
import { submissionOf } from '@heddle/api/internal/ordering/submission'
import { validationCodeName } from '@heddle/api/ledger'
import * as model from '@heddle/api/model'
import type { Endorser } from '@heddle/core'
import type { PeerChannel } from '@heddle/core/internal/node/peer/peer-channel'
import type { OrderingHost } from '@heddle/core/internal/order/ordering-host'
import type { PeerExchange } from '@heddle/core/internal/private-data/distribution/peer-exchange'
import { RangeMerkle } from '@heddle/core/internal/validate/range-merkle'
import { createNetwork, HeddleError, type Network } from '@heddle/sdk'
import { computeConfigUpdate } from '@heddle/sdk/host'
import { componentsOf } from '../../support/network-components.ts'
import { Mint } from './certificates.ts'
import { Signing } from './member.ts'
import { ASSETS, CHANNEL, type INDEXES, OWNER, type Single } from './ordinary.ts'
import { descendants, find, isFragment, type Node, parse } from './tree.ts'

export const PEER = 'peer0.victim'

const codeOf = (error: unknown): string => {
  if (error instanceof HeddleError) return error.code
  throw error
}

export class Target {
  /** The bytes that have been ordered. */
  stored = 0
  readonly network: Network
  private readonly mint: Mint
  private readonly keys: ReadonlyMap<string, string>

  private constructor(network: Network, mint: Mint, keys: ReadonlyMap<string, string>) {
    this.network = network
    this.mint = mint
    this.keys = keys
  }

  /** Starts a network. It creates the data folder, or continues with it. */
  static async start(folder: string, indexes: typeof INDEXES = []): Promise<Target> {
    const network = await createNetwork({
      organizations: ['Victim', 'Mallory'],
      chaincodes: { assets: { ...ASSETS, indexes } },
      storage: { folder },
      log: { level: 'silent' },
    })
    await network.peer('peer0.mallory').stop()
    const mallory = network.organization('Mallory')
    const users = ['admin', 'client', 'peer0.mallory'].map((name) => mallory.identity(name))
    // A definition needs a majority, so the member also gets the signatures of the other organization where a seed has them.
    users.push(...['admin', PEER].map((name) => network.organization('Victim').identity(name)))
    const keys = new Map(users.map(({ certificate, privateKey }) => [certificate, privateKey!]))
    return new Target(network, new Mint(mallory.authority.record().privateKey), keys)
  }

  /** Signs a step of a sequence as an endorser would: its ranges have their current results, and the peer gets its private data. */
  async simulate(step: Node, round: number): Promise<{ envelope: Uint8Array; privateBytes: number }> {
    const request = structuredClone(step)
    for (const { node } of descendants(request)) {
      if (node.name.endsWith('.rangeQueriesInfo')) await this.runQuery(node)
      // A write that changes nothing would spare the indexes.
      if (isFragment(node)) node.text = node.text!.replace(OWNER, `${OWNER}${this.channel.committed}`)
    }
    const signing = this.signing()
    const envelope = signing.step(request, round)
    const { exchange } = this.channel.privateData as unknown as { exchange: PeerExchange }
    const offers = signing.writeSets.map(async ({ rwset, ...id }) =>
      exchange.keep({ ...id, creator: 'MalloryMSP' }, rwset, undefined, 'MalloryMSP'),
    )
    await Promise.all(offers.map((offer) => offer.catch(codeOf)))
    return { envelope, privateBytes: signing.writeSets.reduce((sum, { rwset }) => sum + rwset.length, 0) }
  }

  /** Empties the caches of the peer and of its stores. Those of the operating system and of the identity plugin remain. */
  async restartPeer(): Promise<void> {
    await this.network.peer(PEER).stop()
    await this.network.peer(PEER).start()
  }

  /** Returns the envelope of an update that gives the member's group this content, or undefined if there is no such update. */
  updateOf({ group, envelope }: NonNullable<Single['update']>): Uint8Array | undefined {
    const current = this.host.config.config
    const edited = model.Config.decode(model.Config.encode(current))
    try {
      const content = model.ConfigGroup.decode(this.signing().content(group, false))
      edited.channelGroup!.groups.get('Application')!.groups.set('Mallory', content)
      return this.signing(model.ConfigUpdate.encode(computeConfigUpdate(CHANNEL, current, edited))).request(envelope)
    } catch (error) {
      return void codeOf(error)
    }
  }

  signing(configUpdate?: Uint8Array): Signing {
    return new Signing(this.mint, this.keys, configUpdate)
  }

  /** Broadcasts an envelope. Returns the orderer's refusal, or the validation code once the peer has committed it. */
  broadcast(envelope: Uint8Array): Promise<string> {
    return this.host.broadcast(envelope).then(({ blockNumber }) => this.committed(blockNumber), codeOf)
  }

  /** Orders a transaction without the ingress filters, as Fabric's orderers or a faulty one might. */
  async force(envelope: Uint8Array): Promise<string> {
    const { service } = this.host as unknown as { service: OrderingService }
    const submission = submissionOf(new model.EnvelopeView(envelope), this.host.config.sequence)
    return this.committed((await service.submit(submission)).blockNumber)
  }

  /** Returns the status of the peer's response, or its refusal. */
  endorse(proposal: Uint8Array): Promise<string> {
    const { endorser } = componentsOf(this.network).nodes.peers.get(PEER)!.node as unknown as { endorser: Endorser }
    return endorser.processProposal(proposal, { interest: true }).then(({ response }) => `status ${response!.status}`, codeOf)
  }

  stop(): Promise<void> {
    return this.network.stop()
  }

  private get host(): OrderingHost {
    return componentsOf(this.network).nodes.orderers.get('orderer0.orderer')!.host(CHANNEL)!
  }

  private get channel(): PeerChannel {
    return componentsOf(this.network).nodes.peers.get(PEER)!.channel(CHANNEL)!
  }

  /** Adds the results to a range query. A summary that a mutation has put there stays, unless it has only a degree. */
  private async runQuery(query: Node): Promise<void> {
    if (query.fields === undefined || find(query, '.maxLevel') !== undefined) return
    const degree = find(query, '.maxDegree')?.number
    const merkle = new RangeMerkle(degree === undefined ? undefined : Math.max(2, degree))
    const range = this.channel.ledger.state.range(
      'assets',
      find(query, '.startKey')?.text ?? '',
      find(query, '.endKey')?.text ?? '',
    )
    for (let page = await range.next(1_000); page.length > 0; page = await range.next(1_000))
      for (const { key, version } of page)
        merkle.add({ key, version: { blockNum: version.blockNumber, txNum: version.txNumber } })
    await range.close()
    const { rawReads, readsMerkleHashes } = merkle.done()
    const results = model.RangeQueryInfo.encode({ rawReads: rawReads && { kvReads: rawReads }, readsMerkleHashes })
    query.fields.push(...parse(model.RangeQueryInfo, results).fields!)
  }

  private async committed(number: number): Promise<string> {
    await this.network.peer(PEER).reach(CHANNEL, number + 1)
    if (!this.channel.running) throw this.channel.committer.failure
    const block = (await this.network.channel(CHANNEL).block(number))!
    this.stored += block.data[0]!.length
    return validationCodeName(block.metadataAt(model.BlockMetadataIndex.TRANSACTIONS_FILTER)[0]!)
  }

  /** Returns the update that gives the member's group its current content. */
  ordinaryUpdate(): NonNullable<Single['update']> {
    const group = this.host.config.config.channelGroup!.groups.get('Application')!.groups.get('Mallory')!
    const { identity: creator } = this.network.organization('Mallory').identity('admin')
    const signatureHeader = model.SignatureHeader.encode({ creator, nonce: Uint8Array.of(1) })
    const placeholder = Uint8Array.of(1)
    const payload = model.Payload.encode({
      header: {
        channelHeader: model.ChannelHeader.encode({ type: model.HeaderType.CONFIG_UPDATE, channelId: CHANNEL }),
        signatureHeader,
      },
      data: model.ConfigUpdateEnvelope.encode({
        configUpdate: placeholder,
        signatures: [{ signatureHeader, signature: placeholder }],
      }),
    })
    return {
      envelope: parse(model.Payload, payload, (field) =>
        field === 'common.Payload.data' ? model.ConfigUpdateEnvelope : undefined,
      ),
      group: parse(model.ConfigGroup, model.ConfigGroup.encode(group), (field, siblings, keys) => {
        if (field === 'common.ConfigValue.value' && keys.at(-1) === 'MSP') return model.MSPConfig
        return field === 'common.Policy.value' && siblings[0]?.number === model.PolicyType.SIGNATURE
          ? model.SignaturePolicyEnvelope
          : undefined
      }),
    }
  }
}

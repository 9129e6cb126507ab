// The network under attack: one orderer and one peer with default settings and their data on disk, in this process.

import type { OrderingService } from '@heddle/api'
import { submissionOf } from '@heddle/api/internal/ordering/submission'
import * as model from '@heddle/api/model'
import type { Endorser } from '@heddle/core'
import type { OrderingHost } from '@heddle/core/internal/flow/order/ordering-host'
import { createNetwork, defineChaincode, HeddleError, type Network } from '@heddle/sdk'
import { computeConfigUpdate } from '@heddle/sdk/host'
import { componentsOf } from '../../support/network-components.ts'
import { Mint } from './certificates.ts'
import { Signing } from './member.ts'
import { type Node, parse } from './tree.ts'

/** What the member does: it may first change its own part of the channel config, and then it sends a request. */
export interface Input {
  readonly kind: 'transaction' | 'proposal'
  readonly request: Node
  readonly update?: { readonly group: Node; readonly envelope: Node }
}

export const CHANNEL = 'main'
export const PEER = 'peer0.victim'
const ANY_MEMBER = "OR('VictimMSP.member', 'MalloryMSP.member')"
const KEY_POLICY = model.SignaturePolicyEnvelope.encode({
  rule: { nOutOf: { n: 1, rules: [{ signedBy: 0 }] } },
  identities: [{ principal: model.MSPRole.encode({ mspIdentifier: 'MalloryMSP' }) }],
})

const chaincode = defineChaincode({
  async put(stub) {
    await stub.getState('absent')
    await stub.putState('key', 'value')
    stub.setEvent('changed', Buffer.from('key'))
  },
  async protect(stub) {
    await stub.putState('protected', 'value')
    await stub.setStateValidationParameter('protected', KEY_POLICY)
  },
  async list(stub) {
    for await (const { key } of stub.getStateByRange('r', 's')) await stub.getState(key)
    await stub.putState('listed', 'value')
  },
  async hide(stub) {
    await stub.getPrivateData('shared', 'absent')
    await stub.putPrivateData('shared', 'key', 'value')
  },
})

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
  static async start(folder: string): Promise<Target> {
    const collections = [{ name: 'shared', policy: ANY_MEMBER, requiredPeerCount: 0, blockToLive: 1_000_000 }]
    const network = await createNetwork({
      organizations: ['Victim', 'Mallory'],
      chaincodes: { assets: { chaincode, endorsement: ANY_MEMBER, collections } },
      storage: { folder },
      log: { level: 'silent' },
    })
    await network.peer('peer0.mallory').stop()
    const mallory = network.organization('Mallory')
    const users = ['admin', 'client', 'peer0.mallory'].map((name) => mallory.identity(name))
    const keys = new Map(users.map(({ certificate, privateKey }) => [certificate, privateKey!]))
    return new Target(network, new Mint(mallory.authority.record().privateKey), keys)
  }

  /** Lets the member use the network in ordinary ways, and returns what it has sent. */
  async ordinaryInputs(): Promise<Input[]> {
    const { network } = this
    await network.peer('peer0.mallory').start()
    const contract = network.gateway('Mallory').contract('assets')
    const inputs: Input[] = []
    for (const name of ['put', 'protect', 'list', 'hide']) {
      const proposal = contract.newProposal(name, {
        arguments: ['argument'],
        transient: { secret: 'value' },
        endorsingOrganizations: ['MalloryMSP'],
      })
      const { proposalBytes } = model.ProposedTransaction.decode(proposal.getBytes()).proposal!
      const { blockNumber } = await (await (await proposal.endorse()).submit()).getStatus()
      const { payload } = (await network.channel(CHANNEL).block(Number(blockNumber)))!.envelope(0)
      const inProposal = (field: string) =>
        ({ 'protos.Proposal.header': model.Header, 'protos.Proposal.payload': model.ChaincodeProposalPayload })[field]
      inputs.push({
        kind: 'transaction',
        request: parse(model.Payload, payload, (field) => (field === 'common.Payload.data' ? model.Transaction : undefined)),
      })
      if (name === 'put' || name === 'hide')
        inputs.push({ kind: 'proposal', request: parse(model.Proposal, proposalBytes, inProposal) })
    }
    inputs.push({ ...inputs[0]!, update: this.ordinaryUpdate() })
    await network.channel(CHANNEL).synchronize()
    return inputs
  }

  /** Returns the envelope of an update that gives the member's group this content, or undefined if there is no such update. */
  updateOf({ group, envelope }: NonNullable<Input['update']>): Uint8Array | undefined {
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

  private async committed(number: number): Promise<string> {
    await this.network.peer(PEER).reach(CHANNEL, number + 1)
    const block = (await this.network.channel(CHANNEL).block(number))!
    this.stored += block.data[0]!.length
    return model.validationCodeName(block.metadataAt(model.BlockMetadataIndex.TRANSACTIONS_FILTER)[0]!)
  }

  private ordinaryUpdate(): NonNullable<Input['update']> {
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

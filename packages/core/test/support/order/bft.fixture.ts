import type { IdentityProvider } from '@heddle/api'
import { consenterMapping } from '@heddle/api/internal/channel/consenters'
import type { GenesisNode } from '@heddle/api/internal/ports/plugin'
import type { Batch, BlockSignature, ChannelHost, Decision } from '@heddle/api/ordering-service'
import type { GenesisDefinition, GenesisOrdering } from '../../../src/channel/genesis/definition.ts'
import { applyConfigUpdate } from '../../../src/channel/update/config-transaction.ts'
import { configEnvelope } from '../../../src/channel/update/sign-update.ts'
import { plainMsp, plainProvider, plainSigner } from '../channel/plain-identity.fixture.ts'
import { type TestOrderer, type TestOrdererOptions, testOrderer, Wire } from './ordering.fixture.ts'

export function bftNode(index: number): GenesisNode {
  const name = `orderer${index}`
  return { name, mspId: 'OrdererMSP', identity: plainSigner('OrdererMSP', 'orderer', name).identity }
}

/** A BFT channel whose consenters 1 to `count` are orderer0, orderer1 and so on. */
export function bftDefinition(count = 4, changes: Partial<GenesisOrdering> = {}): Partial<GenesisDefinition> {
  const consenters = consenterMapping(Array.from({ length: count }, (_, i) => bftNode(i)))
  return {
    ordering: { type: 'BFT', consenters, organizations: [{ name: 'Orderers', mspConfig: plainMsp('OrdererMSP') }], ...changes },
  }
}

/** Four orderers of a BFT channel, whose consensus the test plays. `first` is the one under test. */
export class BftOrderers implements AsyncDisposable {
  readonly wire = new Wire()
  readonly all: TestOrderer[] = []
  /** The number of signatures that `first` has verified. */
  verifications = 0

  static async create(changes: Partial<GenesisOrdering> = {}, first: TestOrdererOptions = {}): Promise<BftOrderers> {
    const orderers = new BftOrderers()
    const counting: IdentityProvider = {
      ...plainProvider,
      verifyAll(items) {
        orderers.verifications += items.length
        return plainProvider.verifyAll(items)
      },
    }
    const members = [0, 1, 2, 3].map((i) => bftNode(i).name)
    const shared = { definition: bftDefinition(4, changes), members, wire: orderers.wire }
    for (const [i, name] of members.entries())
      orderers.all.push(await testOrderer({ ...shared, name, ...(i === 0 ? { provider: counting, ...first } : {}) }))
    return orderers
  }

  get first(): TestOrderer {
    return this.all[0]!
  }

  host(index = 0): ChannelHost {
    return this.all[index]!.consensus.host
  }

  /** Wraps a config update in a CONFIG envelope as a faulty orderer could: without the ingress filters and the orderers' rules. */
  async wrapped(update: Uint8Array, signer = plainSigner('OrdererMSP', 'orderer', 'orderer1')): Promise<Uint8Array> {
    const { configEnvelope: data } = await applyConfigUpdate(this.first.host.config, update, plainProvider)
    return configEnvelope('trade', data, signer, { timestamp: 0, nonce: new Uint8Array(24) })
  }

  /** Returns a decision for the next block, signed by the orderers with these indexes. */
  async signed(batch: Batch, signers = [1, 2, 3]): Promise<Decision & { readonly signatures: readonly BlockSignature[] }> {
    const consenterMetadata = Uint8Array.of(0xff, 7)
    const draft = this.host().draft(this.host().tip, batch, consenterMetadata)
    const signatures = await Promise.all(signers.map((i) => this.host(i).signBlock(draft)))
    return { batch, consenterMetadata, signatures, number: draft.header.number }
  }

  /** Decides a block on all orderers, and resolves when it is durable. */
  async order(envelopes: Batch['envelopes'], isConfig = false): Promise<void> {
    const decision = await this.signed({ envelopes, isConfig })
    await Promise.all(this.all.map((_, i) => this.host(i).decide(decision).durable))
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.all.map(({ host }) => host.stop()))
  }
}

import { EnvelopeView } from '@heddle/api/ledger'
import { Config } from '@heddle/api/model'
import fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import {
  addOrganization,
  editConfig,
  removeOrganization,
  setAnchorPeers,
  setBatchTimeout,
  setNodes,
} from '../../../../sdk/src/channel-config/edit-config.ts'
import { editAnchorPeers, editEndpoints } from '../../../test/support/channel/fabric-tools.fixture.ts'
import { admin1, admin2, ordererAdmin, plainDefinition, updateTo } from '../../../test/support/channel/plain-channel.fixture.ts'
import { plainMsp, plainProvider } from '../../../test/support/channel/plain-identity.fixture.ts'
import { nextBlock, ordererMetadata, sealBlock, tipOf } from '../../order/block-assembly.ts'
import { genesisBlock } from '../genesis/genesis-block.ts'
import { applyConfigUpdate } from '../update/config-transaction.ts'
import { configEnvelope } from '../update/sign-update.ts'
import type { ListedNode } from './channel-config.ts'
import { traceLists, withListsFromChain } from './earlier-lists.ts'
import { encodeLists, hasAllLists, listsIn, type NodeLists } from './listed-nodes.ts'
import { channelConfigFromBlock } from './load-config.ts'

const at = (port: number) => ({ host: 'example.com', port })
const node = (port: number): ListedNode => ({ name: `n${port}`, address: at(port), certificate: 'PEM' })
const peersOf = ({ organizations }: NodeLists) => organizations.application.find(({ name }) => name === 'Org2')?.nodes
const publish = (config: Config, ...ports: number[]) => setNodes(config, 'application', 'Org2', ports.map(node))
const addAnchor = (config: Config, port: number) => editAnchorPeers(config, 'Org2', (all) => [...all, at(port)])

/** A chain of config blocks, with the configs that a running node derives from them. */
class Chain {
  readonly blocks = [genesisBlock(plainDefinition())]
  readonly configs = [channelConfigFromBlock(this.blocks[0]!, plainProvider)]

  get newest() {
    return this.configs.at(-1)!
  }

  async update(edit: (config: Config) => Config): Promise<void> {
    const update = await updateTo(this.newest, edit(this.newest.config), admin1, admin2, ordererAdmin)
    const { next, configEnvelope: data } = await applyConfigUpdate(this.newest, update, plainProvider)
    const envelope = await configEnvelope('trade', data, ordererAdmin, { timestamp: 0, nonce: new Uint8Array(24) })
    const block = nextBlock(tipOf(this.blocks.at(-1)!), { envelopes: [new EnvelopeView(envelope)], isConfig: true })
    this.blocks.push(sealBlock(block, block.number, ordererMetadata(block.number, new Uint8Array(0), false), []))
    this.configs.push(next)
  }

  /** Returns the newest config as a node loads it that has the blocks from `first` on. */
  load(first = 0, base?: NodeLists) {
    const chain = {
      height: () => this.blocks.length,
      block: async (number: number) => (number < first ? undefined : this.blocks[number]),
    }
    return withListsFromChain(channelConfigFromBlock(this.blocks.at(-1)!, plainProvider), chain, async () => base)
  }
}

describe('the list of an organization', () => {
  it('is the last one that it has written since it was admitted, however a node comes by the config', async () => {
    const step = fc.constantFrom(
      'publish',
      'empty',
      'add anchor',
      'drop anchors',
      'delete value',
      'set anchors',
      'leave',
      'other',
    )
    await fc.assert(
      fc.asyncProperty(fc.array(step, { minLength: 2, maxLength: 10 }), fc.nat(), async (steps, cut) => {
        const chain = new Chain()
        let expected: readonly ListedNode[] | undefined = []
        for (const [i, kind] of steps.entries()) {
          const port = i + 1
          const edits = {
            publish: (config: Config) => publish(config, port),
            empty: (config: Config) => publish(config),
            'add anchor': (config: Config) => addAnchor(config, 100 + port),
            'drop anchors': (config: Config) => editAnchorPeers(config, 'Org2', () => []),
            'delete value': (config: Config) =>
              editConfig(config, (root) => root.groups.get('Application')!.groups.get('Org2')!.values.delete('AnchorPeers')),
            'set anchors': (config: Config) => setAnchorPeers(config, 'Org2', [at(port)]),
            leave: (config: Config) => removeOrganization(config, 'application', 'Org2'),
            other: (config: Config) => config,
          }
          const admit = (config: Config) => addOrganization(config, { name: 'Org2', mspConfig: plainMsp('Org2MSP') })
          await chain.update((config) => setBatchTimeout((expected === undefined ? admit : edits[kind])(config), port))
          if (expected === undefined || kind === 'empty') expected = []
          else if (kind === 'publish') expected = [node(port)]
          else if (kind === 'leave') expected = undefined
        }
        const first = cut % chain.blocks.length
        const snapshot = listsIn(Config.decode(encodeLists(chain.configs[first]!)))
        const alone = chain.blocks.map((block) => channelConfigFromBlock(block, plainProvider))
        const traced = [alone[0]!, alone.at(-1)!, ...alone].reduce(traceLists)
        for (const config of [chain.newest, await chain.load(), await chain.load(first, snapshot), traced]) {
          expect([peersOf(config), hasAllLists(config)]).toEqual([expected, true])
          expect(config.configBytes).toEqual(alone.at(-1)!.configBytes)
        }
      }),
      { numRuns: 60 },
    )
  })

  it('stays unknown if blocks are missing between the snapshot and the chain', async () => {
    const chain = new Chain()
    for (const edit of [(config: Config) => publish(config, 1), (config: Config) => publish(config, 2)]) await chain.update(edit)
    await chain.update((config) => addAnchor(config, 9))
    expect((await chain.load(3, chain.configs[1])).organizations.application[1]).toMatchObject({ nodes: [], isListUnknown: true })
  })

  it('replaces only the anchor peers and endpoints that followed from the earlier list', async () => {
    const chain = new Chain()
    await chain.update((config) => setNodes(publish(config, 1), 'orderer', 'Orderers', [node(1), node(2), node(3)]))
    await chain.update((config) =>
      editEndpoints(addAnchor(config, 9), 'Orderers', () => ['proxy:443', 'example.com:1', 'example.com:2']),
    )
    const { application, orderer } = chain.newest.organizations
    await chain.update((config) => setNodes(config, 'application', 'Org2', [node(4)], application[1]!.nodes))
    await chain.update((config) => setNodes(config, 'orderer', 'Orderers', [node(1), node(3), node(5)], orderer[0]!.nodes))
    expect(chain.newest.organizations.application[1]!.anchorPeers).toEqual([at(4), at(9)])
    expect(chain.newest.organizations.orderer[0]!.endpoints).toEqual(['proxy:443', 'example.com:1', 'example.com:5'])
  })
})

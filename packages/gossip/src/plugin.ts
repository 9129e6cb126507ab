import { definePlugin } from '@heddle/api/dissemination'
import { GossipError } from './errors.ts'
import { GOSSIP_FOLDER } from './folder.ts'
import { GossipDissemination } from './gossip-dissemination.ts'
import { type GossipOptions, resolveOptions } from './options.ts'
import { optionsSchema } from './options-schema.ts'

/** In-process addresses are shared by all networks in the process, so each node needs a unique one. */
let inProcess = 0

/**
 * Block dissemination by libp2p gossip: one peer of each organization pulls blocks from the orderers and spreads them
 * to the others.
 */
export const gossip = definePlugin<'dissemination', GossipOptions>({
  name: '@heddle/gossip',
  provides: 'dissemination',
  capabilities: {},
  options: optionsSchema,
  nodeFolders: () => [GOSSIP_FOLDER],
  check({ node, peers, seeded }, given) {
    const exposed = resolveOptions(given, node, peers).listen?.find(
      (address) => !/^\/(memory|ip4\/127(\.\d+){3}|ip6\/::1)\//.test(address),
    )
    if (seeded === true && exposed !== undefined) {
      const message = `listen has ${exposed}, but 'seed' produces keys that anyone can compute; use a loopback address`
      throw new GossipError('GOSSIP_BAD_OPTIONS', message, { option: 'listen', address: exposed })
    }
  },
  create({ node, environment, peers }, given) {
    const options = resolveOptions(given, node, peers)
    return new GossipDissemination({
      node,
      environment,
      options,
      network: async (seed) => {
        // libp2p is large, so it is loaded only when a node starts.
        const { Libp2pNetwork } = await import('./libp2p/libp2p-network.ts')
        const { checkAddresses } = await import('./libp2p/addresses.ts')
        const { announce, bootstrap, connections, mesh } = options
        checkAddresses('bootstrap', bootstrap)
        const listen = options.listen ?? [`/memory/heddle-${inProcess++}`]
        return Libp2pNetwork.start({ seed, listen, announce, connections, mesh })
      },
    })
  },
})

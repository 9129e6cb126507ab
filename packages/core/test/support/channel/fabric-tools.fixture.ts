import { change, editConfig, groupAt } from '../../../src/channel/update/edit-tree.ts'
import type { Address } from '../../../src/model/address.ts'
import type { Config } from '../../../src/model/messages/configtx.ts'
import { OrdererAddresses } from '../../../src/model/messages/configuration.ts'
import { AnchorPeers } from '../../../src/model/messages/peer-configuration.ts'

// Like configtxlator, these edits decode a value as Fabric defines it, and so drop Heddle's fields.

export const editAnchorPeers = (config: Config, group: string, edit: (anchorPeers: Address[]) => Address[]): Config =>
  editConfig(config, (root) =>
    change(groupAt(root, `/Channel/Application/${group}`), 'AnchorPeers', AnchorPeers, ({ anchorPeers }) => ({
      anchorPeers: edit(anchorPeers),
    })),
  )

export const editEndpoints = (config: Config, group: string, edit: (addresses: string[]) => string[]): Config =>
  editConfig(config, (root) =>
    change(groupAt(root, `/Channel/Orderer/${group}`), 'Endpoints', OrdererAddresses, ({ addresses }) => ({
      addresses: edit(addresses),
    })),
  )

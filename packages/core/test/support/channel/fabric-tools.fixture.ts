import { change, editConfig, groupAt } from '@heddle/api/internal/channel/edit-tree'
import type { Address } from '@heddle/api/internal/model/address'
import type { Config } from '@heddle/api/model'
import { AnchorPeers, OrdererAddresses } from '@heddle/api/model'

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

import { bftQuorum, consenterNode } from '@heddle/api/internal/channel/consenters'
import type { OrderingConfig } from '@heddle/api/ordering-service'
import type { ConsenterLookup, ConsenterNodes } from '@heddle/core/internal/gateway/broadcast/broadcast-endpoint'
import type { NetworkDirectory } from './network-directory.ts'

/**
 * Returns the consenters of a BFT channel among some orderers.
 *
 * @param identityOf returns an orderer's SerializedIdentity, if it is known
 */
function consenterNodes(
  { consenters, quorum }: OrderingConfig,
  orderers: readonly string[],
  identityOf: (node: string) => Uint8Array | undefined,
): ConsenterNodes | undefined {
  if (quorum === 0) return undefined
  const names = new Set(consenters.flatMap((each) => consenterNode(each, orderers, identityOf) ?? []))
  return { names, ...bftQuorum(consenters.length) }
}

/** Returns a lookup that finds each consenter among the orderers of its channel. */
export function consenterLookup(directory: NetworkDirectory): ConsenterLookup {
  let cache = new WeakMap<OrderingConfig, ConsenterNodes | undefined>()
  directory.onChange(() => {
    cache = new WeakMap()
  })
  return (channel, ordering) => {
    if (ordering.quorum > 0 && !cache.has(ordering)) {
      const orderers = directory.orderers(channel).map(({ name }) => name)
      cache.set(
        ordering,
        consenterNodes(ordering, orderers, (node) => directory.identityOf(node, channel)),
      )
    }
    return cache.get(ordering)
  }
}

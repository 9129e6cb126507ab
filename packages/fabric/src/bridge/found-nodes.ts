import { isDeepStrictEqual } from 'node:util'
import { SerializedIdentity } from '@heddle/api/model'
import {
  type BridgeHost,
  formatAddress,
  isAddress,
  keyFingerprint,
  type LedgerNode,
  parseAddress,
  type SharedChannel,
} from '@heddle/sdk/host'
import type { Address } from '@heddle/sdk/types'
import { type Target, targetOf } from './connections.ts'
import { MAX_PEERS_PER_ORGANIZATION } from './limits.ts'

/** Returns the nodes that a peer contacts first on a channel: those in its settings, and the anchor peers. */
export function firstContacts(channel: SharedChannel): Target[] {
  const anchors = channel.config.organizations.application.flatMap(({ mspId, anchorPeers, nodes }) => {
    // The anchor peer of an organization that Heddle has set up is the address of a transport.
    const isOwn = (anchor: Address) => nodes.some(({ address }) => formatAddress(address) === formatAddress(anchor))
    const addresses = [
      ...anchorPeers.slice(0, MAX_PEERS_PER_ORGANIZATION).filter((each) => isAddress(each) && !isOwn(each)),
      ...nodes.flatMap(({ service }) => service ?? []),
    ]
    return addresses.map((each) => targetOf(channel, mspId, formatAddress(each)))
  })
  const given = channel.settings.bootstrap.filter((address) => !anchors.some((each) => each.address === address))
  return [...given.map((address) => targetOf(channel, '', address)), ...anchors]
}

/** Describes a node that the channel config does not list. Without a common name, only its key identifies it. */
export function foundNode(role: LedgerNode['role'], identity: Uint8Array, at: string, commonName?: string): LedgerNode {
  const { mspid: mspId, idBytes } = SerializedIdentity.decode(identity)
  const address = parseAddress(at)
  const name = (commonName || at).replace(/[^\w.-]/g, '-').slice(0, 200)
  return {
    name,
    mspId,
    role,
    commonName: commonName || at,
    identity,
    address,
    service: address,
    key: keyFingerprint(idBytes),
    isConsenter: false,
    isUnlisted: true,
  }
}

/** Passes the found nodes of each channel to the host when they have changed. */
export class FoundNodes {
  private readonly last = new Map<string, readonly LedgerNode[]>()

  constructor(private readonly host: BridgeHost) {}

  set(channel: string, nodes: readonly LedgerNode[]): void {
    if (isDeepStrictEqual(nodes, this.last.get(channel) ?? [])) return
    this.last.set(channel, nodes)
    this.host.setFound(channel, nodes)
  }
}

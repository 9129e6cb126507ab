import { type Address, peerAt } from '@heddle/api/internal/model/address'
import { isAddress, MAX_LISTED_NODES } from '@heddle/core/internal/channel/config/listed-nodes'
import type { NetworkDirectory } from '../../directory/network-directory.ts'

/**
 * The peers of a channel that an orderer knows only by their addresses: the anchor peers, and those that have called it. An orderer that
 * has lost its blocks may know no others. The genesis block lists only the founders' peers, and one from Fabric's tools lists none.
 */
export class UnlistedPeers {
  /** By MSP ID, the callers' names and addresses, oldest first. Former addresses count toward the limit, since the transport keeps them. */
  private readonly callers = new Map<string, (readonly [string, Address])[]>()

  constructor(
    private readonly channel: string,
    private readonly directory: NetworkDirectory,
    /** If the network's configuration names every peer, the anchor peers are only other addresses of those. */
    private readonly usesAnchors: boolean,
  ) {}

  /** Takes note of an authenticated peer that the directory does not have. */
  add(mspId: string, name: string, address: Address): void {
    const known = this.callers.get(mspId) ?? []
    if (known.length < MAX_LISTED_NODES && !isSame(address, new Map(known).get(name)))
      this.callers.set(mspId, [...known, [name, address]])
  }

  /** Returns the names by which the transport reaches them. */
  names(): readonly string[] {
    const { channel, directory } = this
    return (directory.config(channel)?.organizations.application ?? []).flatMap(({ mspId, anchorPeers }) => {
      const listed = directory.peers(channel).filter((peer) => peer.mspId === mspId)
      const known = listed.flatMap(({ name }) => [...directory.addressesOf(name), directory.serviceOf(name)])
      const anchors = this.usesAnchors ? anchorPeers.slice(0, MAX_LISTED_NODES) : []
      return [...anchors, ...new Map(this.callers.get(mspId)).values()]
        .filter((address) => isAddress(address) && !known.some((each) => isSame(address, each)))
        .map((address) => peerAt(mspId, address))
    })
  }
}

function isSame(one: Address, other: Address | undefined): boolean {
  return one.host === other?.host && one.port === other.port
}

import { BoundedMap } from '@heddle/api/utilities'
import type { OrdererCluster } from '@heddle/consensus-kit'
import { MAX_CACHED_CERTIFICATES } from '../limits.ts'
import { type ConsenterSet, certificateOf, type RaftMember } from './consenters.ts'

/** Maps consenter ids to transport node names by matching configured certificates to authenticated ones. */
export class MemberNames {
  private readonly host: OrdererCluster
  private set: ConsenterSet
  /** Node name by authenticated certificate. After a rotation both are kept, because older messages may arrive late. */
  private readonly nameByCertificate = new BoundedMap<string, string>(MAX_CACHED_CERTIFICATES)
  private names = new Map<number, string>()

  constructor(host: OrdererCluster, set: ConsenterSet) {
    this.host = host
    this.set = set
  }

  /** Switches to the consenters of a new configuration. */
  update(set: ConsenterSet): void {
    this.set = set
    this.names = new Map()
  }

  /** Returns the node name of a consenter, or undefined if it is not known yet. */
  nameOf(id: number): string | undefined {
    const known = this.names.get(id)
    if (known !== undefined) return known
    const consenter = this.set.consenters.find((each) => each.id === id)
    const found = consenter && this.search(consenter)
    if (found !== undefined) this.names.set(id, found)
    return found
  }

  /** Records the identity of any sender. A node with a new certificate may send no Raft message until it receives one. */
  recordIdentity(name: string, identity: Uint8Array): void {
    const certificate = certificateOf(identity)
    if (certificate === '' || this.nameByCertificate.get(certificate) === name) return
    this.nameByCertificate.set(certificate, name)
    this.names = new Map()
  }

  /** Like {@link nameOf}, but not cached. It also finds excluded consenters, which share one id. */
  search(consenter: RaftMember): string | undefined {
    const authenticated = this.nameByCertificate.get(consenter.certificate)
    if (authenticated !== undefined) return authenticated
    const { members } = this.host
    for (const name of members) {
      const identity = this.host.identityOf(name)
      if (identity !== undefined && certificateOf(identity) === consenter.certificate) return name
    }
    // If identities are not known in advance, the configuration may contain the node's name.
    const identified = new Set(this.nameByCertificate.values())
    return members.find((name) => name === consenter.host && !identified.has(name))
  }
}

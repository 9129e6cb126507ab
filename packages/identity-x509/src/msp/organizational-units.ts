import type { MembershipRules } from '@heddle/api/identity'
import { IdentityError } from '@heddle/api/identity'
import type { FabricMSPConfig, FabricOUIdentifier } from '@heddle/api/model'
import { MSPRoleType } from '@heddle/api/model'
import { sameBytes } from './chain.ts'
import type { MspAuthorities } from './msp-authorities.ts'

interface NodeUnit {
  readonly role: number
  readonly unit: string
  /** Empty if any chain of the MSP is accepted. */
  readonly certifiers: Uint8Array
}

/**
 * An MSP's rules for organizational units: the units of which a member must have at least one, and the NodeOUs (client,
 * peer, admin, orderer) of which it must have exactly one. These are Fabric's rules since 1.4.3; earlier versions have
 * only clients and peers.
 */
export class OrganizationalUnits {
  private readonly mspId: string
  private readonly required: readonly { readonly unit: string; readonly certifiers: Uint8Array }[]
  private readonly nodes: readonly NodeUnit[]
  /** Whether NodeOUs determine roles. */
  readonly enforced: boolean

  /** Throws IdentityError (IDENTITY_BAD_MSP_CONFIG). */
  constructor(config: FabricMSPConfig, authorities: MspAuthorities, { twoRoles = false }: MembershipRules) {
    this.mspId = config.name
    this.required = config.organizationalUnitIdentifiers.map((entry) => ({
      unit: entry.organizationalUnitIdentifier,
      certifiers: authorities.certifiersFor(entry.certificate, `organizational unit ${entry.organizationalUnitIdentifier}`),
    }))
    const nodeOus = config.fabricNodeOus
    const nodes: NodeUnit[] = []
    const add = (role: number, entry: FabricOUIdentifier | undefined): void => {
      if (entry === undefined) return
      const unit = entry.organizationalUnitIdentifier
      const certifiers =
        entry.certificate.length === 0 ? new Uint8Array(0) : authorities.certifiersFor(entry.certificate, `NodeOU ${unit}`)
      nodes.push({ role, unit, certifiers })
    }
    add(MSPRoleType.CLIENT, nodeOus?.clientOuIdentifier)
    add(MSPRoleType.PEER, nodeOus?.peerOuIdentifier)
    if (!twoRoles) {
      add(MSPRoleType.ADMIN, nodeOus?.adminOuIdentifier)
      add(MSPRoleType.ORDERER, nodeOus?.ordererOuIdentifier)
    }
    this.nodes = nodes
    this.enforced = nodeOus?.enable === true && nodes.length > 0
  }

  /** Whether there is a NodeOU for admins. */
  get hasAdminUnit(): boolean {
    return this.nodes.some((node) => node.role === MSPRoleType.ADMIN)
  }

  /** Throws IdentityError (IDENTITY_BAD_ROLE). */
  check(units: readonly string[], certifiers: Uint8Array): void {
    const badRole = (reason: string): IdentityError =>
      new IdentityError('IDENTITY_BAD_ROLE', `MSP ${this.mspId}: ${reason}; the certificate has [${units.join(', ')}]`, {
        mspId: this.mspId,
        reason,
        organizationalUnits: units,
      })
    if (
      this.required.length > 0 &&
      !units.some((unit) => this.required.some((entry) => entry.unit === unit && sameBytes(entry.certifiers, certifiers)))
    )
      throw badRole('none of the required organizational units')
    if (!this.enforced) return
    let found = 0
    for (const unit of units) {
      // If two roles have the same unit, the last one applies, as in Fabric.
      const node = this.nodes.findLast((candidate) => candidate.unit === unit)
      if (node === undefined) continue
      if (node.certifiers.length > 0 && !sameBytes(node.certifiers, certifiers))
        throw badRole(`organizational unit ${unit} is certified by the wrong CA`)
      if (++found > 1) break
    }
    if (found === 0) throw badRole('no organizational unit of client, peer, admin or orderer')
    if (found > 1) throw badRole('more than one of the roles client, peer, admin and orderer')
  }

  /** Returns a bit mask in which bit n is set if the units grant role n of msp.MSPRole. It is 0 unless NodeOUs are enforced. */
  roles(units: readonly string[]): number {
    if (!this.enforced) return 0
    let roles = 0
    for (const node of this.nodes) if (units.includes(node.unit)) roles |= 1 << node.role
    return roles
  }
}

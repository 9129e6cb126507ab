// Anyone can found a channel, so an organization checks what a block says about it before it joins.

import { consenterKey } from '@heddle/api/internal/channel/consenters'
import { fabricMspOf } from '@heddle/api/internal/channel/fabric-msp'
import { mspIdOf } from '@heddle/api/internal/channel/roles'
import { formatAddress } from '@heddle/api/internal/model/address'
import { isVerdict } from '@heddle/api/internal/model/errors'
import { serializeIdentity } from '@heddle/api/internal/model/messages/identities'
import { readCertificate } from '@heddle/api/internal/model/pem'
import type { FabricMSPConfig } from '@heddle/api/model'
import { type MSPPrincipal, MSPRoleType } from '@heddle/api/model'
import type { ChannelConfig } from '@heddle/core/internal/channel/config/channel-config'
import { isSatisfiableWith, roleOf } from '@heddle/core/internal/channel/policy/satisfiability'
import { ConsortiumError } from '@heddle/core/internal/node/consortium-errors'
import { mspConfig } from '@heddle/identity-x509/internal/ca/msp-definition'
import { presentedCertificate } from '@heddle/identity-x509/internal/ca/presented-certificate'
import { opensslCrypto } from '@heddle/identity-x509/internal/crypto/openssl-crypto'
import { IssuerSignatures } from '@heddle/identity-x509/internal/msp/issuer-signatures'
import { MspAuthorities } from '@heddle/identity-x509/internal/msp/msp-authorities'
import { checkMspCost } from '@heddle/identity-x509/internal/msp/msp-cost'
import { trustAnchorOf } from '../../channel-config/trust-anchor.ts'
import type { OrganizationBundle } from '../../pki/bundle.ts'
import { type MemberGroup, memberGroups, modPoliciesOf, summarizeCertificate } from './config-block.ts'

/**
 * Checks that a channel config lists an organization with its own CAs, roles and nodes, and that only the organization can change them.
 *
 * @param isShared whether the channel is shared with Fabric. It then needs no list of nodes, and may have nodes that the bundle lacks.
 * @returns the differences that are no reason to refuse, as sentences
 * @throws ConsortiumError CONSORTIUM_FOREIGN_BLOCK, CONSORTIUM_CHANGED_ROOT, CONSORTIUM_CHANGED_MEMBER
 */
export function checkMembership(config: ChannelConfig, own: OrganizationBundle, isShared = false): readonly string[] {
  const { channel } = config
  const { mspId } = own.msp
  const all = memberGroups(config)
  const groups = all.filter((each) => each.mspId === mspId)
  if (groups.length === 0) {
    const members = [...new Set(all.map((each) => each.mspId))].join(', ')
    const message = `${own.name} (${mspId}) is not a member of channel ${channel} in this block, whose members are ${members}; if it was admitted later, also give the config block that admits it`
    throw new ConsortiumError('CONSORTIUM_FOREIGN_BLOCK', message, { channel, mspId })
  }
  const ownMsp = fabricMspOf(mspConfig(own.msp), own.name)!
  const closed = config.membership.closedMsps?.get(mspId)
  for (const group of groups) {
    const [changedMsp, changedMember] = [
      mspChange(group.msp, ownMsp) ?? (closed && `an MSP that accepts no one: ${closed}`),
      policyChange(config, group) ?? (isShared ? undefined : (widenedPolicy(config, group) ?? nodeChange(config, group, own))),
    ]
    const message = `the block gives ${own.name} ${changedMsp ?? changedMember}`
    if (changedMsp !== undefined) throw new ConsortiumError('CONSORTIUM_CHANGED_ROOT', message, { channel, path: group.path })
    if (changedMember !== undefined)
      throw new ConsortiumError('CONSORTIUM_CHANGED_MEMBER', message, { channel, path: group.path })
  }
  const listed = new Set(groups.flatMap(({ nodes }) => nodes.map(({ name }) => name)))
  const isComplete = !isShared && !groups.some(({ isListUnknown }) => isListUnknown)
  const hasCrls = groups.every(({ msp }) => hasRevocationsOf(ownMsp, msp!))
  return [
    ...own.nodes.filter(({ name }) => isComplete && !listed.has(name)).map(({ name }) => `the block does not list ${name}`),
    // A channel from Fabric may have such policies by the organization's own choice.
    ...groups.flatMap((group) => widenedPolicy(config, group) ?? []).map((policy) => `the block gives ${own.name} ${policy}`),
    ...(hasCrls ? [] : [`the block lacks the latest CRL of ${own.name}; add it with a config update`]),
    ...new Set(all.flatMap(costWarning)),
  ]
}

/** No orderer has judged the MSPs of a genesis block, and those of Fabric and of earlier releases accept any. */
function costWarning({ group }: MemberGroup): string[] {
  try {
    checkMspCost(group.values.get('MSP')!.value)
    return []
  } catch (error) {
    if (!isVerdict(error)) throw error
    return [`a member can slow every node down: ${error.message}`]
  }
}

/** A CA signs its CRL again whenever it is opened, so only the entries can be compared. */
function hasRevocationsOf(own: FabricMSPConfig, given: FabricMSPConfig): boolean {
  if (own.revocationList.length === 0) return true
  const signatures = new IssuerSignatures(opensslCrypto, 0)
  const listed = new Set(new MspAuthorities(given, signatures).revocations())
  return new MspAuthorities(own, signatures).revocations().every((entry) => listed.has(entry))
}

/** A renewed CA certificate counts as the same, because it has the same subject and key. */
function mspChange(given: FabricMSPConfig | undefined, own: FabricMSPConfig): string | undefined {
  if (given === undefined) return 'an MSP that is not X.509'
  const lists = {
    rootCerts: 'root certificate',
    intermediateCerts: 'intermediate certificate',
    admins: 'administrator',
    tlsRootCerts: 'TLS root certificate',
    tlsIntermediateCerts: 'TLS intermediate certificate',
  }
  const missingIn = (others: readonly Uint8Array[], all: readonly Uint8Array[]): string | undefined => {
    const known = new Set(others.map(trustAnchorOf))
    const found = all.find((each) => !known.has(trustAnchorOf(each)))
    return found && Object.values(summarizeCertificate(found)).join(', SHA-256 ')
  }
  for (const [field, what] of Object.entries(lists) as [keyof typeof lists, string][]) {
    const [added, removed] = [missingIn(own[field], given[field]), missingIn(given[field], own[field])]
    if (added !== undefined) return `${/^[ai]/.test(what) ? 'an' : 'a'} ${what} that is not its own (${added})`
    if (removed !== undefined) return `an MSP without its ${what} (${removed})`
    if (!given[field].every((each) => isAuthentic(each, own[field], own))) return `an altered copy of its ${what}`
  }
  return rolesOf(given) === rolesOf(own)
    ? undefined
    : `other organizational units (${rolesOf(given)}) than its own (${rolesOf(own)})`
}

/**
 * Returns whether an entry is one of the originals, or a single certificate that a CA of the MSP has signed. Anyone can copy a subject and
 * key into a root with another key identifier, to which no CRL applies, or append a certificate that TLS libraries then trust.
 */
function isAuthentic(entry: Uint8Array, originals: readonly Uint8Array[], msp: FabricMSPConfig): boolean {
  if (originals.some((each) => Buffer.compare(each, entry) === 0)) return true
  // Comments may surround the block, but no DER, which Java would read. DER always has control characters.
  const text = Buffer.from(entry).toString()
  if (text.split('-----').length !== 5 || /[^\P{Cc}\t\r\n]/u.test(text)) return false
  const certificate = readCertificate(entry)
  const authorities = [...msp.rootCerts, ...msp.intermediateCerts, ...msp.tlsRootCerts, ...msp.tlsIntermediateCerts]
  return authorities
    .map(readCertificate)
    .some(
      ({ raw, subject, publicKey }) =>
        raw.equals(certificate.raw) || (subject === certificate.issuer && certificate.verify(publicKey)),
    )
}

/** Describes the organizational units that make a member and determine its role. */
function rolesOf({ fabricNodeOus: ous, organizationalUnitIdentifiers, rootCerts, intermediateCerts }: FabricMSPConfig): string {
  const roles = ous?.enable ? [ous.clientOuIdentifier, ous.peerOuIdentifier, ous.adminOuIdentifier, ous.ordererOuIdentifier] : []
  // With a single CA, it makes no difference whether a unit names it.
  const hasSeveralCas = rootCerts.length + intermediateCerts.length > 1
  const describe = (unit: (typeof roles)[number]): string =>
    `${unit?.organizationalUnitIdentifier ?? '-'}${hasSeveralCas && unit?.certificate.length ? ` of ${trustAnchorOf(unit.certificate)}` : ''}`
  return `roles: ${roles.map(describe).join(', ')}; required: ${organizationalUnitIdentifiers.map(describe).join(', ')}`
}

function policyChange({ policies }: ChannelConfig, { path, group, mspId }: MemberGroup): string | undefined {
  // This includes MSPs that could be admitted later.
  const isForeign = (principal: MSPPrincipal): boolean => mspIdOf(principal) !== mspId
  for (const name of new Set(['Admins', ...group.policies.keys()])) {
    const shape = policies.policy(`${path}/${name}`)?.shape
    const isOwn =
      shape !== undefined && isSatisfiableWith(shape, (each) => !isForeign(each)) && !isSatisfiableWith(shape, isForeign)
    if (!isOwn) return `a policy ${path}/${name} that does not depend on its own members alone`
  }
  const [element, modPolicy] = modPoliciesOf(path, group).find(([, policy]) => policy !== 'Admins') ?? []
  return element && `a ${element} that is changed under the policy '${modPolicy}', not by its own administrators`
}

/** With such a policy, the key of any client could change the organization, or endorse for it. */
function widenedPolicy({ policies }: ChannelConfig, { section, path, group, msp, mspId }: MemberGroup): string | undefined {
  if (section === 'application' && !group.policies.has('Endorsement')) return `no policy ${path}/Endorsement`
  const roles = { Admins: MSPRoleType.ADMIN, ...(msp?.fabricNodeOus?.enable && { Endorsement: MSPRoleType.PEER }) }
  for (const [name, role] of Object.entries(roles)) {
    const shape = policies.policy(`${path}/${name}`)?.shape
    if (shape !== undefined && isSatisfiableWith(shape, (each) => mspIdOf(each) !== mspId || roleOf(each) !== role))
      return `a policy ${path}/${name} that does not require the role ${role === MSPRoleType.ADMIN ? 'admin' : 'peer'}`
  }
  return undefined
}

function nodeChange(
  { ordering }: ChannelConfig,
  { section, nodes, mspId }: MemberGroup,
  own: OrganizationBundle,
): string | undefined {
  const role = section === 'application' ? 'peer' : 'orderer'
  const keyOf = (certificate: string): string => consenterKey(serializeIdentity(mspId, certificate))
  for (const { name, address, service, certificate } of nodes) {
    const node = own.nodes.find((each) => each.name === name && each.role === role)
    if (node === undefined) return `the ${role} ${name}, which it does not have`
    if (formatAddress(address) !== node.address) return `the address ${formatAddress(address)} for ${name}, not ${node.address}`
    if (service !== undefined && formatAddress(service) !== node.service)
      return `the service address ${formatAddress(service)} for ${name}, not ${node.service ?? 'none'}`
    // A peer gets a new key with each renewal. Consensus identifies an orderer by its key.
    const identify = role === 'peer' ? (pem: string) => presentedCertificate(pem).commonName : keyOf
    if (identify(certificate) !== identify(node.certificate)) return `a certificate for ${name} that is not that node's`
  }
  const keys = own.nodes.filter((node) => node.role === 'orderer').map(({ certificate }) => keyOf(certificate))
  const foreign = ordering.consenters.find((each) => each.mspId === mspId && !keys.includes(consenterKey(each.identity)))
  return foreign && `a consenter at ${formatAddress(foreign)} that is not one of its orderers`
}

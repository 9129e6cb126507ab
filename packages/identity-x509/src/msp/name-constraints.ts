import { BlockList, isIP } from 'node:net'
import { CryptoError } from '@heddle/api/identity'
import { type GeneralName, NameConstraints, SubjectAlternativeName } from '@peculiar/asn1-x509'
import { badDer, parseDer } from '../crypto/asn1.ts'
import { type Certificate, Oid } from './certificate.ts'

/** A set of names that a CA is permitted or forbidden to certify. */
interface Subtrees {
  readonly hosts: readonly string[]
  readonly addresses: BlockList | undefined
  /** Whether email addresses or URIs are constrained, in which case no such name is accepted. */
  readonly constrainsEmailOrUri: boolean
}

interface Constraints {
  readonly permitted: Subtrees
  readonly excluded: Subtrees
  /**
   * Whether there is a constraint of a type that Go does not support, such as a directory name. Go ignores it unless
   * the extension is critical.
   */
  readonly isUnknown: boolean
}

const known = new WeakMap<Certificate, Constraints>()

function constraintsOf(authority: Certificate): Constraints | undefined {
  const extension = authority.extensions.get(Oid.NAME_CONSTRAINTS)
  if (extension === undefined) return undefined
  let constraints = known.get(authority)
  if (constraints === undefined) {
    const { permittedSubtrees, excludedSubtrees } = parseDer(extension.value, NameConstraints, 'name constraints')
    const [permitted, excluded] = [permittedSubtrees, excludedSubtrees].map((list) => [...(list ?? [])].map(({ base }) => base))
    const isUnknown = [...permitted!, ...excluded!].some((name) => !isOf(name, 'dNSName', 'iPAddress', ...EMAIL_AND_URI))
    constraints = { permitted: subtrees(permitted!), excluded: subtrees(excluded!), isUnknown }
    known.set(authority, constraints)
  }
  return constraints
}

const EMAIL_AND_URI = ['rfc822Name', 'uniformResourceIdentifier'] as const

function isOf(name: GeneralName, ...kinds: readonly (keyof GeneralName)[]): boolean {
  return kinds.some((kind) => name[kind] !== undefined)
}

function subtrees(names: readonly GeneralName[]): Subtrees {
  const networks = names.flatMap(({ iPAddress }) => iPAddress ?? [])
  const addresses = networks.length === 0 ? undefined : new BlockList()
  for (const network of networks) {
    const [address, prefix] = network.split('/') as [string, string | undefined]
    if (prefix === undefined) throw badDer('name constraints', 'an IP network has an invalid length')
    addresses!.addSubnet(address, Number(prefix), family(address))
  }
  const hosts = names.flatMap(({ dNSName }) => dNSName?.toLowerCase() ?? [])
  return { hosts, addresses, constrainsEmailOrUri: names.some((name) => isOf(name, ...EMAIL_AND_URI)) }
}

function family(address: string): 'ipv4' | 'ipv6' {
  const version = isIP(address)
  if (version === 0) throw badDer('name', 'an IP address has an invalid length')
  return version === 4 ? 'ipv4' : 'ipv6'
}

/** Returns whether a certificate has malformed constraints, or critical ones of an unsupported type. */
export function hasUnknownConstraints(certificate: Certificate): boolean {
  const isCritical = certificate.extensions.get(Oid.NAME_CONSTRAINTS)?.critical === true
  return read(() => constraintsOf(certificate)?.isUnknown === true && isCritical) ?? true
}

/** Returns undefined if `decode` finds malformed data. */
function read<T>(decode: () => T): T | undefined {
  try {
    return decode()
  } catch (error) {
    if (error instanceof CryptoError) return undefined
    throw error
  }
}

/**
 * Returns whether the subject alternative names in a chain satisfy the constraints of the CAs above them, by the rules
 * of Go's crypto/x509. Fabric adds that a leaf without alternative names must not have a host name as its common name
 * (msp/mspimpl.go).
 */
export function allowsNames(chain: readonly Certificate[]): boolean {
  const authorities = chain.flatMap((authority, index) => {
    const constraints = index === 0 ? undefined : constraintsOf(authority)
    return constraints === undefined ? [] : [{ index, constraints }]
  })
  if (authorities.length === 0) return true
  const [member] = chain
  if (!member!.extensions.has(Oid.SUBJECT_ALT_NAME) && isHostName(member!.subject.commonName)) return false
  return authorities.every(({ index, constraints }) =>
    chain.slice(0, index).every((certificate) => allowsAll(constraints, certificate)),
  )
}

/** The alternative names of a certificate, unless they are malformed, and whether each set of constraints that was applied allows them. */
const judged = new WeakMap<
  Certificate,
  { readonly names: readonly GeneralName[] | undefined; readonly by: WeakMap<Constraints, boolean> }
>()

/** The results are cached, because a certificate may be in many chains, and an intermediate CA is in those of all its members. */
function allowsAll(constraints: Constraints, certificate: Certificate): boolean {
  if (!judged.has(certificate)) judged.set(certificate, { names: read(() => namesOf(certificate)), by: new WeakMap() })
  const { names, by } = judged.get(certificate)!
  if (!by.has(constraints)) by.set(constraints, read(() => names?.every((name) => allows(constraints, name))) === true)
  return by.get(constraints)!
}

function namesOf({ extensions }: Certificate): GeneralName[] {
  const extension = extensions.get(Oid.SUBJECT_ALT_NAME)
  return extension === undefined ? [] : [...parseDer(extension.value, SubjectAlternativeName, 'subject alternative names')]
}

function allows({ permitted, excluded }: Constraints, name: GeneralName): boolean {
  const { dNSName, iPAddress } = name
  if (dNSName !== undefined) {
    const host = dNSName.toLowerCase()
    const isExcluded = excluded.hosts.some((tree) => isWithin(host, tree) || wildcardMatches(host, tree))
    return !isExcluded && (permitted.hosts.length === 0 || permitted.hosts.some((tree) => isWithin(host, tree)))
  }
  if (iPAddress !== undefined) {
    const kind = family(iPAddress)
    return excluded.addresses?.check(iPAddress, kind) !== true && permitted.addresses?.check(iPAddress, kind) !== false
  }
  return !isOf(name, ...EMAIL_AND_URI) || !(permitted.constrainsEmailOrUri || excluded.constrainsEmailOrUri)
}

/**
 * A subtree with a leading dot matches only subdomains, any other also matches the name itself, and an empty one
 * matches everything.
 */
function isWithin(host: string, tree: string): boolean {
  return tree === '' || host === tree || host.endsWith(tree.startsWith('.') ? tree : `.${tree}`)
}

/** Returns whether a wildcard name matches the root of the subtree. */
function wildcardMatches(host: string, tree: string): boolean {
  return host.startsWith('*.') && tree.includes('.') && host.slice(1) === tree.slice(tree.indexOf('.'))
}

function isHostName(name: string): boolean {
  return /^(\*|[\w:][\w:-]*)(\.[\w:][\w:-]*)*\.?$/.test(name)
}

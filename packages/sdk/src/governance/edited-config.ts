import { existsSync } from 'node:fs'
import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import type { IdentityProvider } from '@heddle/api'
import { ConfigUpdateError } from '@heddle/api/internal/channel/errors'
import { DataFolder } from '@heddle/api/internal/files/data-folder'
import { readPemFolder } from '@heddle/api/internal/files/pem-folder'
import { decodePem } from '@heddle/api/internal/files/text'
import { NetworkError } from '@heddle/api/internal/ports/network-errors'
import type { Config, ConfigSignature } from '@heddle/api/model'
import { findOrganization } from '@heddle/client/internal/connect/names'
import type { ChannelConfig } from '@heddle/core/internal/channel/config/channel-config'
import type { NetworkConfig } from '@heddle/core/internal/config/definition'
import { supersedes } from '@heddle/identity-x509/internal/msp/revocation-list'
import { readChannelConfig } from '../admin/read-channel-config.ts'
import { addCapability, revokeCertificates } from '../channel-config/edit-config.ts'
import { configDocument, type GroupDocument } from '../inspect/config-document.ts'
import { withOrderersAsBlockSigners } from '../network/channels/review-block-signers.ts'
import type { OrganizationBundle } from '../pki/bundle.ts'
import { checkBundles, parseBundle, readBundle } from '../pki/bundle.ts'
import { plainRevocationLists } from '../pki/msp-folder.ts'
import { withBundle } from './admission.ts'
import { badEdit } from './bad-edit.ts'
import { withBftConsenter } from './bft-consenters.ts'
import { applyDocument } from './config-document.ts'
import { ordererIdentities } from './local-orderers.ts'
import { checkReplaced, withAddressesOf, withAuthorityOf, withMember } from './members.ts'
import { withRemoval } from './removal.ts'
import { setField } from './set-field.ts'
import { type Inspected, isInspected, signaturesIn } from './update-file.ts'

/** The desired configuration. */
export interface Edited {
  readonly config: Config
  /** The configuration that was edited. That of a file may be older than the current one. */
  readonly base: Config
  /** The number of the config block that a file is based on. */
  readonly baseBlock: number | undefined
  /** Existing signatures on this exact change. */
  readonly signatures: readonly ConfigSignature[]
}

type ConfigAt = (block: number) => Promise<Config | undefined>

/** Changes to a channel's configuration. Each is also a flag of `heddle channel update`. Names are those in the network's configuration. */
export interface ChannelEdits {
  /** Fields and policies, as in `Orderer/BatchTimeout=timeout:500ms` or `Application/Writers=ANY Writers`. */
  readonly set?: readonly string[]
  /** Organizations whose revocation lists are added from the data folder, or `ORGANIZATION=FILE`. */
  readonly crl?: readonly string[]
  /** Organizations whose renewed CA certificates are applied. */
  readonly authority?: readonly string[]
  /** Organizations whose peers and orderers are published as the configuration has them. */
  readonly addresses?: readonly string[]
  /** Organizations to admit, by bundle, bundle file or name, and orderers that become consenters. */
  readonly add?: readonly (string | OrganizationBundle)[]
  /** Organizations, which leave with their consenters, or single consenters. */
  readonly remove?: readonly string[]
  /** BFT consenters whose current certificates are applied. */
  readonly recertify?: readonly string[]
  /** Channel capabilities to add. */
  readonly capability?: readonly string[]
  /** Sets the BlockValidation policy so that exactly the channel's orderers can sign blocks. */
  readonly blockSigners?: boolean
  /** Admits a bundle although a member lists its CA, node name or address. */
  readonly allowConflicts?: boolean
}

/** Edits, and the parsed document that they start from, if there is one. */
export type Edits = ChannelEdits & { readonly document?: unknown }

/** What an administrator knows of a channel. */
export interface KnownConfig {
  readonly network: NetworkConfig
  readonly provider: IdentityProvider
  /** The newest configuration, with each organization's current list of nodes. */
  readonly current: ChannelConfig
  /** Returns the configuration in a block, or undefined if it is not available. */
  readonly configAt: ConfigAt
}

/**
 * Applies the edits to the current configuration, or to the one that a file is based on. The same file produces the same update on
 * every machine and at any later time, so that several organizations can sign it.
 *
 * @throws NetworkError NETWORK_BAD_ARGUMENT; ConfigUpdateError CONFIG_UPDATE_STALE if the configuration that the file is based on is not available
 */
export async function editedConfig(known: KnownConfig, edits: Edits): Promise<Edited> {
  const { network, provider, configAt } = known
  const { channel, config: current } = known.current
  const { set = [], crl = [], authority = [], addresses = [], add = [], remove = [], recertify = [] } = edits
  const steps = countEdits(edits)
  let document: unknown = edits.document === undefined ? configDocument(current) : edits.document
  let signatures: readonly ConfigSignature[] = []
  let base = current
  let baseBlock: number | undefined
  if (isInspected(document)) {
    base = await baseOf(document, channel, current, configAt)
    baseBlock = document.block
    signatures = signaturesIn(document)
    document = document.config
  }
  if (signatures.length > 0 && steps > 0)
    throw new NetworkError('NETWORK_BAD_ARGUMENT', 'the file is signed, and further options would invalidate its signatures')
  for (const each of set) setField(document as GroupDocument, each)
  let edited = applyDocument(base, document)
  if (steps > set.length) {
    const stored = [
      ...add.filter((each) => typeof each === 'string' && !isBundlePath(each, network)),
      ...recertify,
      ...authority,
      ...crl.filter((each) => !each.includes('=')),
    ]
    if (network.folder === undefined && stored.length > 0)
      throw new NetworkError(
        'NETWORK_BAD_ARGUMENT',
        `the certificates of ${stored[0]} must be in a data folder; for a network in memory, use the methods of its channel`,
      )
    const before = readChannelConfig(channel, base, provider, known.current)
    if (edits.blockSigners)
      edited = withOrderersAsBlockSigners(
        readChannelConfig(channel, edited, provider, before),
        await ordererIdentities(network, before),
      )
    for (const each of remove) edited = withRemoval(edited, each, before, network)
    const admitted: OrganizationBundle[] = []
    for (const each of add) {
      if (typeof each === 'string' && !isBundlePath(each, network)) {
        edited = await withMember(edited, each, before, network, provider)
        continue
      }
      const bundle = typeof each === 'string' ? await readBundle(each) : parseBundle(JSON.stringify(each))
      admitted.push(bundle)
      checkBundles(admitted)
      edited = withBundle(edited, bundle, before, edits.allowConflicts === true)
    }
    const ordering = network.orderers.flatMap(({ nodes }) => nodes)
    checkReplaced(
      base,
      edited,
      ordering.filter((each) => remove.includes(each) && add.includes(each)),
    )
    for (const each of edits.capability ?? []) edited = addCapability(edited, each)
    for (const each of recertify) edited = await withBftConsenter(edited, 'recertify', each, network)
    for (const each of addresses) edited = await withAddressesOf(edited, each, before, network)
    for (const each of authority) edited = await withAuthorityOf(edited, each, network)
    for (const each of crl) edited = await withRevocations(edited, each, network)
  }
  return {
    config: applyDocument(base, configDocument(edited)),
    base,
    baseBlock,
    signatures,
  }
}

/** Returns the number of changes that options other than the document make. */
export function countEdits({ set, crl, authority, addresses, add, remove, recertify, capability, blockSigners }: Edits): number {
  return (
    [set, crl, authority, addresses, add, remove, recertify, capability].flatMap<unknown>((each) => each ?? []).length +
    (blockSigners ? 1 : 0)
  )
}

/** A name in network.yaml takes precedence over a file of that name. */
function isBundlePath(given: string, { organizations, orderers }: NetworkConfig): boolean {
  const isName =
    [...organizations, ...orderers].some(({ name }) => name === given) || orderers.some(({ nodes }) => nodes.includes(given))
  return !isName && (given.endsWith('.json') || existsSync(given))
}

async function baseOf(inspected: Inspected, channel: string, current: Config, configAt: ConfigAt): Promise<Config> {
  const { channel: from, block, sequence } = inspected
  if (from !== channel)
    throw new ConfigUpdateError('CONFIG_UPDATE_MALFORMED', `the file is for channel ${from}, not ${channel}`, { channel, from })
  const base = sequence < current.sequence ? await configAt(block) : current
  if (base?.sequence === sequence) return base
  const remedy =
    sequence > current.sequence
      ? 'retry when this node has caught up'
      : `this node does not have it in block ${JSON.stringify(block)}; use another node, or redo the edit`
  const message = `the file is based on configuration ${sequence}, but channel ${channel} is now at ${current.sequence}; ${remedy}`
  throw new ConfigUpdateError('CONFIG_UPDATE_STALE', message, { channel, read: sequence, current: current.sequence })
}

/** Adds an organization's CRLs from its MSP folder or from a file. Earlier revocations are kept. */
async function withRevocations(
  config: Config,
  given: string,
  { folder, organizations, orderers }: NetworkConfig,
): Promise<Config> {
  const [wanted = '', file] = given.split(/=(.*)/)
  // An organization's folder and its group in the config may have different names, as in Fabric's test network.
  const { name = wanted, group = wanted } = findOrganization([...organizations, ...orderers], wanted) ?? {}
  const places = ['peerOrganizations', 'ordererOrganizations'].map((kind) =>
    join(new DataFolder(folder ?? '').organizations, kind, name.toLowerCase(), 'msp', 'crls'),
  )
  const bad = (why: string, cause?: unknown) => badEdit('crl', given, why, cause)
  const pemsIn = async (place: string) =>
    (await readPemFolder(place, (message) => new Error(message))).map(({ text }) => Buffer.from(text))
  const lists = await Promise.all(file === undefined ? places.map(pemsIn) : [readFile(file)])
    // A file without a PEM block is DER.
    .then((files) => files.flat().map((bytes) => Buffer.from(plainRevocationLists(decodePem(bytes)) || bytes)))
    .catch((cause: Error) => Promise.reject(bad(cause.message, cause)))
  const sections = configDocument(config).groups ?? {}
  const organization = ['Application', 'Orderer']
    .flatMap((section) => [wanted, group].map((each) => sections[section]?.groups?.[each]))
    .find((each) => each)
  const msp = organization?.values?.MSP?.value as { readonly name: string } | undefined
  if (msp === undefined) throw bad(`the channel has no organization ${name}`)
  if (lists.length === 0) throw bad(`there is no revocation list in ${places[0]}`)
  return lists.reduce<Config>(
    (edited, list) => revokeCertificates(edited, msp.name, list, (older) => supersedes(list, older)),
    config,
  )
}

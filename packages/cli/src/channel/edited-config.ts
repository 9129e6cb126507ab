import { existsSync } from 'node:fs'
import { readdir, readFile } from 'node:fs/promises'
import { join } from 'node:path'
import process from 'node:process'
import { text as readText } from 'node:stream/consumers'
import { type Config, ConfigSignature } from '@heddle/api/model'
import { ConfigUpdateError, configEdits, loadConfigFile, type NetworkConfig, readBundle } from '@heddle/sdk'
import {
  checkBundles,
  DataFolder,
  findOrganization,
  hasPrivateKey,
  type NodeLists,
  readChannelConfig,
  supersedesRevocationList,
  withOrderersAsBlockSigners,
} from '@heddle/sdk/host'
import { configDocument, type GroupDocument } from '@heddle/sdk/inspect'
import type { OrganizationBundle } from '@heddle/sdk/types'
import { parse } from 'yaml'
import { CommandError } from '../errors.ts'
import { openIdentityOf } from '../network/identity.ts'
import { organizationsOf } from '../network/selection.ts'
import { mspIdOf, ordererIdentities } from './administrators.ts'
import { withBundle } from './admission.ts'
import { withBftConsenter } from './bft-consenters.ts'
import { applyDocument } from './config-document.ts'
import { checkReplaced, withAddressesOf, withAuthorityOf, withMember } from './members.ts'
import { withRemoval } from './removal.ts'
import { setField } from './set-field.ts'

/** The document that `channel inspect` prints and `channel update` accepts. */
export interface Inspected {
  readonly channel: string
  readonly block: number
  readonly sequence: number
  readonly config: GroupDocument
  /** The signatures collected so far, as base64 ConfigSignature messages. */
  readonly signatures?: readonly string[]
  /** What they sign, as a base64 ConfigUpdate. It is used only by a signer that lacks the configuration in `block`. */
  readonly update?: string
}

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

export interface Edits {
  readonly config: string
  readonly file?: string
  /** The content of `file`, if it has been read. */
  readonly document?: unknown
  readonly set?: readonly string[]
  readonly crl?: readonly string[]
  readonly authority?: readonly string[]
  readonly addresses?: readonly string[]
  readonly add?: readonly string[]
  readonly remove?: readonly string[]
  readonly recertify?: readonly string[]
  readonly capability?: readonly string[]
  readonly blockSigners?: true
  readonly allowConflicts?: true
}

/**
 * Applies the edits to the current configuration, or to the one that a file is based on. The same file produces the same update on
 * every machine and at any later time, so that several organizations can sign it.
 *
 * @param configAt returns the configuration in a block, or undefined if the node does not have it
 * @param lists the current lists of nodes, which `current` may lack
 * @throws CommandError; ConfigUpdateError CONFIG_UPDATE_STALE if the configuration that the file is based on is not available
 */
export async function editedConfig(
  channel: string,
  current: Config,
  edits: Edits,
  configAt: ConfigAt = async () => undefined,
  lists?: NodeLists,
): Promise<Edited> {
  const { file, set = [], crl = [], authority = [], addresses = [], add = [], remove = [], recertify = [] } = edits
  const steps = countEdits(edits)
  if (file === undefined && steps === 0)
    throw new CommandError(
      'COMMAND_BAD_ARGUMENT',
      'specify a change: --file FILE, --set path=value, --add BUNDLE or NAME, --remove NAME, --recertify NAME, --capability NAME, --block-signers, or --crl, --authority or --addresses ORGANIZATION',
    )
  let document: unknown = configDocument(current)
  let signatures: readonly ConfigSignature[] = []
  let base = current
  let baseBlock: number | undefined
  if (file !== undefined) {
    document = edits.document ?? (await readDocument(file))
    if (isInspected(document)) {
      base = await baseOf(document, channel, current, configAt)
      baseBlock = document.block
      signatures = signaturesIn(document)
      document = document.config
    }
  }
  if (signatures.length > 0 && steps > 0)
    throw new CommandError('COMMAND_BAD_ARGUMENT', `${file} is signed, and further options would invalidate its signatures`)
  for (const each of set) setField(document as GroupDocument, each)
  let edited = applyDocument(base, document)
  if (steps > set.length) {
    const network = await loadConfigFile(edits.config)
    using identity = await openIdentityOf(network)
    const { provider } = identity
    const before = readChannelConfig(channel, base, provider, lists)
    if (edits.blockSigners)
      edited = withOrderersAsBlockSigners(
        readChannelConfig(channel, edited, provider, before),
        await ordererIdentities(network, before),
      )
    for (const each of remove) edited = await withRemoval(edited, each, before, network)
    const admitted: OrganizationBundle[] = []
    for (const each of add) {
      if (!isBundlePath(each, network)) {
        edited = await withMember(edited, each, before, network, provider)
        continue
      }
      const bundle = await readBundle(each)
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
    for (const each of edits.capability ?? []) edited = configEdits.addCapability(edited, each)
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

/** @throws CommandError COMMAND_BAD_CHANNEL_CONFIG */
export function signaturesIn({ signatures = [] }: Inspected): ConfigSignature[] {
  try {
    const decoded = signatures.map((each) => ConfigSignature.decode(Buffer.from(each, 'base64')))
    decoded.forEach(mspIdOf)
    return decoded
  } catch (cause) {
    throw new CommandError('COMMAND_BAD_CHANNEL_CONFIG', "the file's signatures are damaged", {}, { cause })
  }
}

/** Returns the number of changes that options other than `--file` make. */
export function countEdits({ set, crl, authority, addresses, add, remove, recertify, capability, blockSigners }: Edits): number {
  return (
    [set, crl, authority, addresses, add, remove, recertify, capability].flatMap((each) => each ?? []).length +
    (blockSigners ? 1 : 0)
  )
}

/** A name in network.yaml takes precedence over a file of that name. */
function isBundlePath(given: string, network: NetworkConfig): boolean {
  const isName = organizationsOf(network).some(({ name, nodes }) => name === given || nodes.includes(given))
  return !isName && (given.endsWith('.json') || existsSync(given))
}

/**
 * Reads a YAML file, or standard input for `-`.
 *
 * @throws CommandError
 */
export async function readDocument(file: string): Promise<unknown> {
  const text = await (file === '-' ? readText(process.stdin) : readFile(file, 'utf8')).catch((cause: Error) => {
    throw new CommandError('COMMAND_BAD_ARGUMENT', `--file ${file}: ${cause.message}`, { file }, { cause })
  })
  try {
    return parse(text)
  } catch (cause) {
    // The parser's error quotes the text.
    if (hasPrivateKey(text))
      throw new CommandError('COMMAND_BAD_CHANNEL_CONFIG', `${file} is not YAML, and contains a private key`, { file })
    const message = `${file}: ${(cause as Error).message}`
    throw new CommandError('COMMAND_BAD_CHANNEL_CONFIG', message, { file }, { cause })
  }
}

export function isInspected(document: unknown): document is Inspected {
  return typeof document === 'object' && document !== null && 'config' in document && 'sequence' in document
}

async function baseOf(inspected: Inspected, channel: string, current: Config, configAt: ConfigAt): Promise<Config> {
  const { channel: from, block, sequence } = inspected
  if (from !== channel)
    throw new CommandError('COMMAND_BAD_CHANNEL_CONFIG', `the file is for channel ${from}, not ${channel}`, { channel, from })
  const base = sequence < current.sequence ? await configAt(block) : current
  if (base?.sequence === sequence) return base
  const remedy =
    sequence > current.sequence
      ? 'retry when this node has caught up'
      : `this node does not have it in block ${block}; use another node, or redo the edit`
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
  const bad = (why: string, cause?: unknown) =>
    new CommandError('COMMAND_BAD_ARGUMENT', `--crl ${given}: ${why}`, { organization: name }, { cause })
  const lists =
    file === undefined
      ? (await Promise.all(places.map(pemsIn))).flat()
      : [await readFile(file).catch((cause: Error) => Promise.reject(bad(cause.message, cause)))]
  const sections = configDocument(config).groups ?? {}
  const organization = ['Application', 'Orderer']
    .flatMap((section) => [wanted, group].map((each) => sections[section]?.groups?.[each]))
    .find((each) => each)
  const msp = organization?.values?.MSP?.value as { readonly name: string } | undefined
  if (msp === undefined) throw bad(`the channel has no organization ${name}`)
  if (lists.length === 0) throw bad(`there is no revocation list in ${places[0]}`)
  return lists.reduce<Config>(
    (edited, list) => configEdits.revokeCertificates(edited, msp.name, list, (older) => supersedesRevocationList(list, older)),
    config,
  )
}

async function pemsIn(folder: string): Promise<Buffer[]> {
  const names = await readdir(folder).catch(() => [])
  return Promise.all(names.filter((name) => name.endsWith('.pem')).map((name) => readFile(join(folder, name))))
}

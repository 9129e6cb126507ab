import { basename, resolve } from 'node:path'
import { Config } from '@heddle/api/model'
import type { Approval, DefinitionParameters, LifecycleClient } from '@heddle/sdk/host'
import {
  approvalAdvice,
  checkEndorsement,
  checkUpgrade,
  configuredPackageId,
  openCollections,
  readChannelConfig,
  readCollectionsFile,
  settingChange,
  settingChanges,
  upgradedSettings,
} from '@heddle/sdk/host'
import type { SettingChange } from '@heddle/sdk/types'
import { stringify } from 'yaml'
import { printChanges, readable, readableCollections } from '../chaincode/definition.ts'
import { blameEndorsement } from '../chaincode/endorsement-option.ts'
import { packageFolder, packageIdOf, packageServer } from '../chaincode/package.ts'
import { typeOfProject } from '../chaincode/project.ts'
import { describeServer, selectContract } from '../chaincode/select-contract.ts'
import { plainTextServer } from '../chaincode/server-address.ts'
import { CommandError } from '../errors.ts'
import type { ClientOptions, NetworkClient } from '../network/client.ts'
import { connectAsAdministrator, withCommandErrors } from '../network/client.ts'
import { lifecycleOf } from '../network/grpc-connection.ts'
import type { Output } from '../output.ts'
import { printable, table } from '../output.ts'
import { readManifest } from '../packages/manifest.ts'
import { progressLine } from '../progress.ts'
import { readInput, readPemInput } from '../read-input.ts'
import { writeOutput } from '../write-output.ts'

export interface PackageOptions {
  readonly label?: string
  readonly server?: string
  readonly tlsRoot?: string
  readonly tls?: boolean
  readonly output?: string
  readonly vendor?: true
  readonly contract?: string
  readonly force?: true
  readonly json?: true
}

export interface DefinitionOptions extends ClientOptions {
  readonly sequence?: string
  readonly chaincodeVersion?: string
  readonly endorsement?: string
  readonly collectionsConfig?: string
  readonly initRequired?: boolean
  readonly packageId?: string
  readonly acceptDataLoss?: true
  readonly json?: true
}

type JsonClientOptions = ClientOptions & { readonly json?: true }

/** Writes a package. */
export async function packageChaincode(folder: string | undefined, options: PackageOptions, output: Output): Promise<void> {
  const { server, tlsRoot, contract } = options
  if ((folder === undefined) === (server === undefined))
    throw new CommandError('COMMAND_BAD_ARGUMENT', 'specify either a folder or --server host:port')
  if (server !== undefined && !/^\S+:\d{1,5}$/.test(server))
    throw new CommandError('COMMAND_BAD_ARGUMENT', `--server ${server}: expected host:port`)
  if (server !== undefined && tlsRoot === undefined) plainTextServer('--server', server, options.tls, 'pass --tls-root')
  const selection = folder === undefined ? {} : await selectContract(resolve(folder), contract)
  const label = options.label ?? (folder === undefined ? undefined : await labelOf(folder, selection.name))
  if (label === undefined) throw new CommandError('COMMAND_BAD_ARGUMENT', '--label is required')
  const rootCertificate = tlsRoot === undefined ? undefined : readPemInput(tlsRoot)
  const bytes =
    server === undefined
      ? await packageFolder(resolve(folder!), label, options.vendor, selection)
      : packageServer({ address: server, rootCertificate }, label, contract === undefined ? [] : [await describeServer(contract)])
  const file = resolve(options.output ?? `${label}.tar.gz`)
  await writeOutput(file, bytes, options.force)
  const packageId = packageIdOf(label, bytes)
  if (options.json === true) output.json({ event: 'packaged', file, label, packageId, bytes: bytes.length })
  else output.print(`${file}\n${packageId}\n`)
}

async function labelOf(folder: string, contract: string | undefined): Promise<string> {
  if ((await typeOfProject(folder)) !== 'node') return `${basename(resolve(folder))}_1.0`
  const { name, version } = readManifest(folder)
  return `${(contract ?? name ?? 'chaincode').replace(/^@[^/]*\//, '')}_${version ?? '1.0'}`
}

/** Installs a package on the connected peer. */
export function install(file: string, options: JsonClientOptions, output: Output): Promise<void> {
  return asAdmin(options, async (client) => {
    const bytes = readInput(file)
    if (bytes[0] !== 0x1f || bytes[1] !== 0x8b)
      throw new CommandError('COMMAND_BAD_PACKAGE', `${file} is not a gzip file`, { path: file })
    const progress = progressLine()
    progress.show(`${client.peer} is building and starting the package`)
    const { packageId, label } = await lifecycleOf(client)
      .install(bytes)
      .finally(() => progress.clear())
    if (options.json === true) output.json({ event: 'installed', peer: client.peer, packageId, label })
    else output.print(`${packageId}\n`)
  })
}

/**
 * Approves a definition for the organization. A committed definition that it has not yet approved takes precedence over
 * a new one.
 */
export function approve(name: string, options: DefinitionOptions, output: Output): Promise<void> {
  return asAdmin(options, async (client) => {
    const lifecycle = lifecycleOf(client)
    const next = await definitionOf(client, name, options, output).catch(blameEndorsement(options))
    const { current } = next
    const own = await ownApprovals(lifecycle, name)
    const isApproved = current?.approvals.get(client.mspId) === true
    // An organization that approved without a package can add one now. Replacing a package requires the next definition.
    const running = isApproved ? own.find(({ sequence }) => sequence === current.sequence)?.packageId : undefined
    const replacesPackage = options.packageId !== undefined && running !== undefined && running !== options.packageId
    const isCurrent = current !== undefined && options.sequence === undefined && next.changes.length === 0 && !replacesPackage
    const proposed = isCurrent ? { ...next, ...current } : next
    if (isCurrent && isApproved && (options.packageId ?? running) === running)
      return printDefinition(output, options, 'approved', proposed, client)
    const packageId = options.packageId ?? keptPackage(own, proposed)
    const packageChanges =
      running === undefined || packageId === undefined ? [] : settingChange('package', running, packageId, false)
    const definition = { ...proposed, changes: [...proposed.changes, ...packageChanges] }
    // An organization that approves late compares with what it has run so far, if anything.
    const deployed = isCurrent ? own.find((each) => each.packageId && each.sequence < definition.sequence) : current
    if (deployed !== undefined) {
      const described = (id: string | undefined, version: string) =>
        lifecycle.contractMetadata(id ?? configuredPackageId(name, version))
      const warnings = await checkUpgrade({
        chaincode: name,
        deployed: () => described(keptPackage(own, { ...definition, ...deployed }), deployed.version),
        proposed: () => described(packageId, definition.version),
        callers: () => lifecycle.uncheckedCallers(name),
        acceptDataLoss: options.acceptDataLoss === true,
      })
      for (const warning of warnings) output.log(warning)
    }
    await withProgress(lifecycle.approve(definition, packageId))
    printDefinition(output, options, 'approved', definition, client)
  })
}

/** Commits a definition to the channel. */
export function commit(name: string, options: DefinitionOptions, output: Output): Promise<void> {
  return asAdmin(options, async (client) => {
    const lifecycle = lifecycleOf(client)
    const definition = await definitionOf(client, name, options, output).catch(blameEndorsement(options))
    const { current, sequence, changes } = definition
    const isUnchanged = current !== undefined && changes.length === 0
    if (isUnchanged && sequence === current.sequence) return printDefinition(output, options, 'committed', definition, client)
    // Only the peers of approving organizations endorse the commit. The others would reject it.
    const approvals = await explainedApprovals(lifecycle, definition, output)
    const approving = approvals.flatMap(({ mspId, approves }) => (approves ? mspId : []))
    if (approving.length === 0) {
      // The command is being repeated, unless the organization has approved something else for the next sequence.
      const isRepeated =
        isUnchanged && options.sequence === undefined && (await ownApprovals(lifecycle, name))[0]?.sequence === current.sequence
      if (isRepeated) return printDefinition(output, options, 'committed', { ...definition, ...current }, client)
      throw new CommandError('COMMAND_REFUSED', `no organization has approved ${name} with sequence ${sequence}`, { name })
    }
    await withProgress(lifecycle.commit(definition, approving))
    printDefinition(output, options, 'committed', definition, client)
  })
}

/** Shows which organizations have approved a definition. */
export function readiness(name: string, options: DefinitionOptions, output: Output): Promise<void> {
  return asAdmin(options, async (client) => {
    const lifecycle = lifecycleOf(client)
    const definition = await definitionOf(client, name, options, output).catch(blameEndorsement(options))
    const approvals = await explainedApprovals(lifecycle, definition, output)
    const organizations = approvals.map(({ mspId, ...rest }) => ({ organization: mspId, ...rest }))
    const { sequence, version } = definition
    if (options.json === true) return output.json({ name, sequence, version, organizations, ...changesOf(definition) })
    output.print(
      table(
        organizations.map(({ organization, approves, differs }) => [
          organization,
          approves ? 'approved' : 'not approved',
          differs.length === 0 ? '' : `differs in ${differs.join(', ')}`,
        ]),
      ),
    )
    printChanges(output, definition.changes)
  })
}

/** Lists what is installed, approved or committed. */
export function query(what: string, name: string | undefined, options: JsonClientOptions, output: Output): Promise<void> {
  return asAdmin(options, async (client) => {
    const found = await queried(lifecycleOf(client), what)
    const wanted = found.filter((each) => name === undefined || each.name === name || each.label === name)
    if (options.json === true) return output.json({ [what]: wanted })
    output.print(
      what === 'collections'
        ? stringify(wanted).split('\n').map(printable).join('\n')
        : table(wanted.map((each) => Object.values(each).map(cell))),
    )
  })
}

function cell(value: unknown): string {
  if (typeof value === 'boolean') return value ? 'init required' : ''
  if (Array.isArray(value)) return value.join(', ')
  return String(value)
}

type Row = { readonly name?: string; readonly label?: string }

async function queried(lifecycle: LifecycleClient, what: string): Promise<readonly Row[]> {
  if (what === 'installed') {
    return (await lifecycle.installed()).map(({ packageId, label, references }) => ({
      packageId,
      label,
      runs: [...references].flatMap(([channel, { chaincodes }]) =>
        chaincodes.map((each) => `${channel}/${each.name}@${each.version}`),
      ),
    }))
  }
  if (what === 'approved')
    return (await lifecycle.ownApprovals()).map((each) => ({ ...readable(each), packageId: each.packageId ?? '' }))
  if (what === 'committed') return (await lifecycle.definitions()).map(readable)
  if (what === 'collections') return (await lifecycle.definitions()).flatMap(readableCollections)
  throw new CommandError('COMMAND_BAD_ARGUMENT', `${what}: expected installed, approved, committed or collections`)
}

interface Proposed extends DefinitionParameters {
  /** How it differs from the committed definition. */
  readonly changes: readonly SettingChange[]
}

/**
 * Returns the definition that the options describe, and the committed one, whose settings stay unless an option names them.
 */
async function definitionOf(client: NetworkClient, name: string, options: DefinitionOptions, output: Output) {
  const { sequence, chaincodeVersion: version, endorsement, initRequired, collectionsConfig } = options
  if (sequence !== undefined && !/^[1-9]\d{0,14}$/.test(sequence))
    throw new CommandError('COMMAND_BAD_ARGUMENT', `--sequence ${sequence}: expected a positive integer`)
  const collections = collectionsConfig === undefined ? undefined : readCollectionsFile(collectionsConfig)
  const current = await lifecycleOf(client).definition(name)
  const parameters = {
    ...upgradedSettings({ version, endorsement, initRequired, collections }, current),
    name,
    sequence: sequence === undefined ? (current?.sequence ?? 0) + 1 : Number(sequence),
  }
  for (const warning of openCollections(parameters, collections ?? [])) output.log(warning)
  const changes = current === undefined ? [] : settingChanges(current, parameters)
  // An organization must be able to approve what the channel has already committed.
  if ((current === undefined || changes.length > 0) && (endorsement ?? collections) !== undefined) {
    const config = await client.readPeer('', 'cscc', 'GetChannelConfig', client.channel).catch((error: CommandError) => {
      if (error.code !== 'COMMAND_REFUSED') throw error
      output.log(`the policies are not checked, because the channel's ACLs keep its config from this user: ${error.message}`)
    })
    if (config !== undefined)
      checkEndorsement(
        { name, endorsement, collections: collections ?? [] },
        readChannelConfig(client.channel, Config.decode(config), client.provider),
        client.network,
      )
  }
  return { ...parameters, changes, current }
}

/** Returns the approvals of a definition, and says how to make them agree if their collections differ. */
async function explainedApprovals(lifecycle: LifecycleClient, definition: DefinitionParameters, output: Output) {
  const approvals = await lifecycle.approvals(definition)
  const advice = approvalAdvice(definition, approvals)
  if (advice !== undefined) output.log(advice)
  return approvals
}

/** Returns the organization's approvals of a chaincode, newest first. */
async function ownApprovals(lifecycle: LifecycleClient, name: string): Promise<readonly Approval[]> {
  return (await lifecycle.ownApprovals()).filter((each) => each.name === name).sort((a, b) => b.sequence - a.sequence)
}

/** Returns the package that the organization last approved, up to the proposed sequence. */
function keptPackage(approvals: readonly Approval[], { name, sequence, version }: DefinitionParameters): string | undefined {
  const last = approvals.find((each) => each.sequence <= sequence)
  if (last === undefined) return undefined
  // Configured code belongs to one version, and the peers find that of another version by themselves.
  const isOutdated = last.version !== version && last.packageId === configuredPackageId(name, last.version)
  return isOutdated ? undefined : last.packageId
}

async function withProgress(transaction: Promise<void>): Promise<void> {
  const progress = progressLine()
  progress.show('waiting for the block')
  await transaction.finally(() => progress.clear())
}

/** Connects as the administrator unless another user is specified. */
function asAdmin<T extends ClientOptions>(options: T, work: (client: NetworkClient) => Promise<void>): Promise<void> {
  return withCommandErrors(async () => {
    using client = await connectAsAdministrator(options)
    await work(client)
  })
}

function printDefinition(
  output: Output,
  options: DefinitionOptions,
  event: string,
  definition: Proposed,
  client: NetworkClient,
): void {
  const { name, sequence, version } = definition
  if (options.json === true) {
    output.json({ event, organization: client.mspId, ...readable(definition), ...changesOf(definition) })
    return
  }
  output.print(`${event} ${name} ${version}, sequence ${sequence}, by ${client.mspId}\n`)
  printChanges(output, definition.changes)
}

function changesOf({ changes }: Proposed): { readonly changes?: readonly SettingChange[] } {
  return changes.length === 0 ? {} : { changes }
}

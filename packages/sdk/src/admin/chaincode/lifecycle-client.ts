import { HeddleError } from '@heddle/api'
import {
  ApproveChaincodeDefinitionForMyOrgArgs,
  CheckCommitReadinessArgs,
  CheckCommitReadinessResult,
  CommitChaincodeDefinitionArgs,
  GetInstalledChaincodePackageArgs,
  GetInstalledChaincodePackageResult,
  InstallChaincodeArgs,
  InstallChaincodeResult,
  QueryApprovedChaincodeDefinitionsArgs,
  QueryApprovedChaincodeDefinitionsResult,
  QueryChaincodeDefinitionArgs,
  QueryChaincodeDefinitionResult,
  QueryChaincodeDefinitionsArgs,
  QueryChaincodeDefinitionsResult,
  QueryInstalledChaincodeArgs,
  QueryInstalledChaincodesArgs,
  QueryInstalledChaincodesResult,
  sha256Hex,
} from '@heddle/api/model'
import { codeFiles, parseChaincodePackage } from '@heddle/core/internal/lifecycle/packages/chaincode-package'
import { configuredPackageId } from '@heddle/core/internal/lifecycle/packages/configured-package'
import { collectionPackage } from '../../config/collections.ts'
import type { ChannelConnection, LifecycleCalls } from '../connection.ts'
import { LOST_RESPONSE_TIMEOUT_MS } from '../limits.ts'
import { poll } from '../poll.ts'
import { referencesIn } from './contract-changes.ts'
import type { Definition, DefinitionParameters } from './definition-parameters.ts'
import { differences } from './definition-parameters.ts'

/** Where a package may carry the metadata of its typed contract. Fabric's peers restrict the files in `META-INF`. */
export const CONTRACT_METADATA_FILE = 'src/contract-metadata/metadata.json'

/** A committed definition, with the approvals by MSP ID. */
export type CommittedDefinition = Definition & { readonly approvals: ReadonlyMap<string, boolean> }

/** An organization's own approval of a definition, with the package that its peers run for it. */
export type Approval = DefinitionParameters & { readonly packageId: string | undefined }

/** Whether one organization has approved a definition. */
export interface ApprovalStatus {
  readonly mspId: string
  readonly approves: boolean
  /** The parts in which its approval differs, by Fabric's names. */
  readonly differs: readonly string[]
}

/** A package on a peer, with the chaincodes that use it by channel. */
export type InstalledPackage = QueryInstalledChaincodesResult['installedChaincodes'][number]

/**
 * Fabric's chaincode lifecycle on one channel, for the administrator of one organization. `install`, `approve` and `commit` succeed
 * whenever their effect is there, even if their response was lost or an earlier call caused it.
 */
export class LifecycleClient {
  constructor(
    private readonly connection: Pick<ChannelConnection, 'clock' | 'closed' | 'lifecycle'>,
    readonly mspId: string,
  ) {}

  /** Returns all committed definitions. */
  async definitions(): Promise<readonly DefinitionParameters[]> {
    const result = await this.evaluate('QueryChaincodeDefinitions', QueryChaincodeDefinitionsArgs.encode({}))
    return QueryChaincodeDefinitionsResult.decode(result).chaincodeDefinitions.map(fromMessage)
  }

  /** Returns a chaincode's committed definition; undefined if there is none. */
  async definition(name: string): Promise<CommittedDefinition | undefined> {
    const result = await this.calls.evaluate('QueryChaincodeDefinition', QueryChaincodeDefinitionArgs.encode({ name }), false)
    return result && fromMessage(QueryChaincodeDefinitionResult.decode(result))
  }

  /** Returns the organization's approvals of all chaincodes. */
  async ownApprovals(): Promise<readonly Approval[]> {
    const result = await this.evaluate(
      'QueryApprovedChaincodeDefinitions',
      QueryApprovedChaincodeDefinitionsArgs.encode({}),
      true,
    )
    return QueryApprovedChaincodeDefinitionsResult.decode(result).approvedChaincodeDefinitions.map(({ source, ...rest }) => ({
      ...fromMessage(rest),
      packageId: source?.localPackage?.packageId,
    }))
  }

  /** Returns whether each member of the channel has approved a definition that is not committed yet. */
  async approvals(parameters: DefinitionParameters): Promise<readonly ApprovalStatus[]> {
    const result = await this.evaluate('CheckCommitReadiness', CheckCommitReadinessArgs.encode(toMessage(parameters)))
    const { approvals, mismatches } = CheckCommitReadinessResult.decode(result)
    return [...approvals].map(([mspId, approves]) => ({ mspId, approves, differs: mismatches.get(mspId)?.items ?? [] }))
  }

  /** Returns whether the organization has approved a definition, or a later definition has made that unnecessary. */
  async hasApproved(parameters: DefinitionParameters): Promise<boolean> {
    const committed = await this.definition(parameters.name)
    if (committed !== undefined && committed.sequence >= parameters.sequence)
      return committed.sequence > parameters.sequence || committed.approvals.get(this.mspId) === true
    return (await this.approvals(parameters)).some(({ mspId, approves }) => approves && mspId === this.mspId)
  }

  /** Returns whether exactly this definition is the committed one. */
  async isCommitted(parameters: DefinitionParameters): Promise<boolean> {
    const committed = await this.definition(parameters.name)
    return committed !== undefined && isSame(committed, parameters)
  }

  /** Returns the packages of one of the organization's peers, including configured code. */
  async installed(): Promise<readonly InstalledPackage[]> {
    const result = await this.calls.callPeer('QueryInstalledChaincodes', QueryInstalledChaincodesArgs.encode({}))
    return QueryInstalledChaincodesResult.decode(result).installedChaincodes
  }

  /** Returns the typed contracts of the organization that call a chaincode through a reference, and so cannot check its results. */
  async uncheckedCallers(chaincode: string): Promise<string[]> {
    const approvals = await this.ownApprovals()
    const callers: string[] = []
    for (const { name, version, sequence } of await this.definitions()) {
      const approved = approvals.find((each) => each.name === name && each.sequence === sequence)?.packageId
      const metadata = await this.contractMetadata(approved ?? configuredPackageId(name, version))
      if (referencesIn(metadata).includes(chaincode)) callers.push(name)
    }
    return callers
  }

  /**
   * Returns the JSON of the metadata of a typed contract on one of the organization's peers, an empty text for other code, and undefined
   * if that is not known. The peer asks the code. If it cannot, as Fabric's cannot, the package may carry the metadata as a file.
   *
   * @throws HeddleError only if no peer is available
   */
  async contractMetadata(packageId: string): Promise<string | undefined> {
    const args = QueryInstalledChaincodeArgs.encode({ packageId })
    const unlessUnavailable = (error: unknown): undefined => {
      if (error instanceof HeddleError && error.duty === 'retry') throw error
    }
    const fromFile = async () => {
      const { chaincodeInstallPackage } = GetInstalledChaincodePackageResult.decode(
        await this.calls.callPeer('GetInstalledChaincodePackage', GetInstalledChaincodePackageArgs.encode({ packageId })),
      )
      return (await codeFiles(await parseChaincodePackage(chaincodeInstallPackage))).get(CONTRACT_METADATA_FILE)
    }
    const bytes =
      (await this.calls.callPeer('DescribeContract', args).catch(unlessUnavailable)) ??
      (await fromFile().catch(unlessUnavailable))
    const text = bytes && Buffer.from(bytes).toString()
    // Fabric's own contracts keep their metadata in the same file, without this extension.
    return text === undefined || text === '{}' || text.includes('"x-encoding"') ? text : ''
  }

  /** Installs a package in Fabric's format on one of the organization's peers. */
  async install(bytes: Uint8Array): Promise<Pick<InstalledPackage, 'packageId' | 'label'>> {
    const args = InstallChaincodeArgs.encode({ chaincodeInstallPackage: bytes })
    try {
      return InstallChaincodeResult.decode(await this.calls.callPeer('InstallChaincode', args))
    } catch (error) {
      const hash = `:${sha256Hex(bytes)}`
      return this.confirm(error, async () => (await this.installed()).find(({ packageId }) => packageId.endsWith(hash)))
    }
  }

  /** @param packageId the package that the organization's peers run; undefined for none, or for configured code */
  async approve(parameters: DefinitionParameters, packageId: string | undefined): Promise<void> {
    const source = packageId === undefined ? { unavailable: {} } : { localPackage: { packageId } }
    const args = ApproveChaincodeDefinitionForMyOrgArgs.encode({ ...toMessage(parameters), source })
    const isThis = (each: Approval): boolean =>
      each.name === parameters.name && each.packageId === packageId && isSame(each, parameters)
    await this.calls
      .submit('ApproveChaincodeDefinitionForMyOrg', args, [this.mspId])
      .catch((error: unknown) => this.confirm(error, async () => (await this.ownApprovals()).find(isThis)))
  }

  /** @param approving the MSP IDs that endorse; by default the gateway chooses, and may choose one that has not approved */
  async commit(parameters: DefinitionParameters, approving?: readonly string[]): Promise<void> {
    await this.calls
      .submit('CommitChaincodeDefinition', CommitChaincodeDefinitionArgs.encode(toMessage(parameters)), approving)
      .catch((error: unknown) => this.confirm(error, async () => (await this.isCommitted(parameters)) || undefined))
  }

  /** Returns the effect of a call that has failed, and otherwise throws its error. */
  private async confirm<T>(error: unknown, effect: () => Promise<T | undefined>): Promise<T> {
    const isUnknown = error instanceof HeddleError && error.duty === 'ask-status'
    const found = await poll(this.connection, isUnknown ? LOST_RESPONSE_TIMEOUT_MS : 0, effect)
    if (found === undefined) throw error
    return found
  }

  private async evaluate(name: string, args: Uint8Array, isPrivate = false): Promise<Uint8Array> {
    return (await this.calls.evaluate(name, args, isPrivate)) ?? new Uint8Array(0)
  }

  private get calls(): LifecycleCalls {
    return this.connection.lifecycle(this.mspId)
  }
}

function isSame(one: Definition, other: Definition): boolean {
  return one.sequence === other.sequence && differences(one, other).length === 0
}

function toMessage({ collections, ...parameters }: DefinitionParameters) {
  return { ...parameters, collections: collections.length === 0 ? undefined : collectionPackage(collections) }
}

function fromMessage<M extends Pick<QueryChaincodeDefinitionResult, 'sequence' | 'collections'>>(message: M) {
  const collections = message.collections?.config.flatMap(({ staticCollectionConfig }) => staticCollectionConfig ?? []) ?? []
  return { ...message, sequence: Number(message.sequence), collections }
}

import type { ChaincodeResponse } from '@heddle/api/chaincode-runtime'
import { LIFECYCLE_NAMESPACE } from '@heddle/api/internal/model/namespace'
import {
  ApproveChaincodeDefinitionForMyOrgArgs,
  CheckCommitReadinessArgs,
  CheckCommitReadinessResult,
  CommitChaincodeDefinitionArgs,
  DecodeError,
  Empty,
  GetInstalledChaincodePackageArgs,
  GetInstalledChaincodePackageResult,
  InstallChaincodeArgs,
  InstallChaincodeResult,
  QueryApprovedChaincodeDefinitionArgs,
  QueryApprovedChaincodeDefinitionResult,
  QueryApprovedChaincodeDefinitionsResult,
  QueryChaincodeDefinitionArgs,
  QueryChaincodeDefinitionResult,
  QueryChaincodeDefinitionsResult,
  QueryInstalledChaincodeArgs,
  QueryInstalledChaincodeResult,
  QueryInstalledChaincodesResult,
  requestDecodeLimits,
} from '@heddle/api/model'
import { messageOf } from '@heddle/api/utilities'
import { EndorserError } from '../../endorse/errors.ts'
import { failure, type SystemChaincode, type SystemInvocation, success } from '../../endorse/system-chaincode.ts'
import type { PackageReferences } from '../packages/package-references.ts'
import type { InstalledPackage, PackageRegistry } from '../packages/package-registry.ts'
import { proposedDefinition } from './definition.ts'
import { DefinitionFlow } from './definition-flow.ts'
import { LifecycleRefusal } from './refusal.ts'

const NONE = new Uint8Array(0)

/** Rejects with a LifecycleRefusal if the peer must not run a package as a chaincode. */
type PackageCheck = (approval: { name: string; version: string; packageId: string }) => Promise<void>

/** Returns the metadata of a typed contract, and an empty text for other code. Rejects with a LifecycleRefusal if it cannot tell. */
type DescribeContract = (packageId: string, invocation: SystemInvocation) => Promise<string>

type LifecycleFunction = (args: Uint8Array, invocation: SystemInvocation) => Promise<Uint8Array> | Uint8Array

/**
 * Fabric's `_lifecycle`, with which each organization approves a chaincode definition and the organizations commit it
 * to the channel. It uses Fabric's messages and state layout, so that Fabric's tools work and its ledgers validate.
 */
export class LifecycleChaincode implements SystemChaincode {
  readonly name = LIFECYCLE_NAMESPACE
  readonly simulates = true
  private readonly mspId: string
  private readonly packages: PackageRegistry
  private readonly references: () => Promise<ReadonlyMap<string, PackageReferences>>
  private readonly checkPackage: PackageCheck
  private readonly functions: ReadonlyMap<string, LifecycleFunction>

  /**
   * @param mspId the organization of the peer, on whose behalf it approves
   * @param references returns the chaincodes that use the installed packages, by package ID
   * @param checkPackage the peer's own rule for approvals
   */
  constructor(
    mspId: string,
    packages: PackageRegistry,
    references: () => Promise<ReadonlyMap<string, PackageReferences>> = async () => new Map(),
    checkPackage: PackageCheck = async () => {},
    describe: DescribeContract = async () => '',
  ) {
    this.mspId = mspId
    this.packages = packages
    this.references = references
    this.checkPackage = checkPackage
    this.functions = new Map<string, LifecycleFunction>([
      ['InstallChaincode', (args) => this.install(args)],
      ['QueryInstalledChaincode', (args) => this.installed(args)],
      ['QueryInstalledChaincodes', () => this.allInstalled()],
      ['GetInstalledChaincodePackage', (args) => this.installedPackage(args)],
      ['ApproveChaincodeDefinitionForMyOrg', (args, invocation) => this.approve(args, invocation)],
      ['CheckCommitReadiness', (args, invocation) => this.checkReadiness(args, invocation)],
      ['CommitChaincodeDefinition', (args, invocation) => this.commit(args, invocation)],
      ['QueryApprovedChaincodeDefinition', (args, invocation) => this.approved(args, invocation)],
      ['QueryApprovedChaincodeDefinitions', (_args, invocation) => this.allApproved(invocation)],
      ['QueryChaincodeDefinition', (args, invocation) => this.defined(args, invocation)],
      ['QueryChaincodeDefinitions', (_args, invocation) => this.allDefined(invocation)],
      // Fabric lacks this function.
      [
        'DescribeContract',
        async (args, invocation) => Buffer.from(await describe(QueryInstalledChaincodeArgs.decode(args).packageId, invocation)),
      ],
    ])
  }

  async invoke(invocation: SystemInvocation): Promise<ChaincodeResponse> {
    const { args } = invocation
    if (args.length !== 2) {
      return failure(500, `lifecycle scc operations require exactly two arguments but received ${args.length}`)
    }
    const name = Buffer.from(args[0]!).toString()
    const called = this.functions.get(name)
    if (called === undefined) return failure(500, `failed to invoke backing implementation of '${name}': no such function`)
    try {
      invocation.checkAccess(`${LIFECYCLE_NAMESPACE}/${name}`)
      // Fabric refuses a malformed argument even if the function does not read it.
      Empty.decode(args[1]!)
      return success(await called(args[1]!, invocation))
    } catch (error) {
      if (error instanceof EndorserError)
        return failure(500, `Failed to authorize invocation due to failed ACL check: ${messageOf(error)}`)
      if (error instanceof LifecycleRefusal && error.status === 404) return failure(404, error.message)
      if (error instanceof LifecycleRefusal || error instanceof DecodeError) {
        return failure(500, `failed to invoke backing implementation of '${name}': ${messageOf(error)}`)
      }
      throw error
    }
  }

  private async approve(bytes: Uint8Array, invocation: SystemInvocation): Promise<Uint8Array> {
    const { flow, config } = this.on(invocation)
    const args = ApproveChaincodeDefinitionForMyOrgArgs.decode(bytes, requestDecodeLimits)
    await flow.checkInput(args.name, args.version, args.collections)
    const definition = proposedDefinition(args, config)
    const packageId = args.source?.localPackage?.packageId ?? ''
    await this.checkPackage({ name: args.name, version: args.version, packageId })
    await flow.approve(args.name, definition, packageId)
    return NONE
  }

  private async checkReadiness(bytes: Uint8Array, invocation: SystemInvocation): Promise<Uint8Array> {
    const { flow, config } = this.on(invocation)
    const args = CheckCommitReadinessArgs.decode(bytes, requestDecodeLimits)
    const found = await flow.readiness(args.name, proposedDefinition(args, config))
    const mismatches = [...found].filter(([, items]) => items.length > 0)
    return CheckCommitReadinessResult.encode({
      approvals: approvalMap(found),
      mismatches: new Map(mismatches.map(([mspId, items]) => [mspId, { items }])),
    })
  }

  private async commit(bytes: Uint8Array, invocation: SystemInvocation): Promise<Uint8Array> {
    const { flow, config } = this.on(invocation)
    const args = CommitChaincodeDefinitionArgs.decode(bytes, requestDecodeLimits)
    await flow.checkInput(args.name, args.version, args.collections)
    await flow.commit(args.name, proposedDefinition(args, config))
    return NONE
  }

  private async approved(bytes: Uint8Array, invocation: SystemInvocation): Promise<Uint8Array> {
    const args = QueryApprovedChaincodeDefinitionArgs.decode(bytes)
    const { packageId, ...approval } = await this.on(invocation).flow.approval(args.name, Number(args.sequence))
    return QueryApprovedChaincodeDefinitionResult.encode({ ...approval, source: sourceOf(packageId) })
  }

  private async allApproved(invocation: SystemInvocation): Promise<Uint8Array> {
    const { flow } = this.on(invocation)
    const approvedChaincodeDefinitions = []
    for (const { packageId, ...approval } of await flow.ownApprovals())
      approvedChaincodeDefinitions.push({ ...approval, source: sourceOf(packageId) })
    return QueryApprovedChaincodeDefinitionsResult.encode({ approvedChaincodeDefinitions })
  }

  private async defined(bytes: Uint8Array, invocation: SystemInvocation): Promise<Uint8Array> {
    const { flow } = this.on(invocation)
    const { name } = QueryChaincodeDefinitionArgs.decode(bytes)
    const definition = await flow.committed(name)
    const approvals = approvalMap(await flow.approvals(name, definition))
    return QueryChaincodeDefinitionResult.encode({ ...definition, approvals })
  }

  private async allDefined(invocation: SystemInvocation): Promise<Uint8Array> {
    const { flow } = this.on(invocation)
    const chaincodeDefinitions = []
    for (const name of await flow.names()) chaincodeDefinitions.push({ name, ...(await flow.committed(name)) })
    return QueryChaincodeDefinitionsResult.encode({ chaincodeDefinitions })
  }

  private async install(bytes: Uint8Array): Promise<Uint8Array> {
    const { packageId, label } = await this.packages.install(InstallChaincodeArgs.decode(bytes).chaincodeInstallPackage)
    return InstallChaincodeResult.encode({ packageId, label })
  }

  private async installed(bytes: Uint8Array): Promise<Uint8Array> {
    const { packageId, label } = this.find(QueryInstalledChaincodeArgs.decode(bytes).packageId)
    const references = (await this.references()).get(packageId)
    return QueryInstalledChaincodeResult.encode({ packageId, label, references })
  }

  private async allInstalled(): Promise<Uint8Array> {
    const references = await this.references()
    const installedChaincodes = this.packages
      .list()
      .map(({ packageId, label }) => ({ packageId, label, references: references.get(packageId) }))
    return QueryInstalledChaincodesResult.encode({ installedChaincodes })
  }

  private async installedPackage(bytes: Uint8Array): Promise<Uint8Array> {
    const found = this.find(GetInstalledChaincodePackageArgs.decode(bytes).packageId)
    const chaincodeInstallPackage = await this.packages.bytesOf(found)
    if (chaincodeInstallPackage === undefined)
      throw new LifecycleRefusal(
        `chaincode install package '${found.packageId}' not found: the code was not installed as a package`,
      )
    return GetInstalledChaincodePackageResult.encode({ chaincodeInstallPackage })
  }

  private find(packageId: string): InstalledPackage {
    const found = this.packages.get(packageId)
    if (found === undefined) throw new LifecycleRefusal(`chaincode install package '${packageId}' not found`)
    return found
  }

  private on({ channel, simulator }: SystemInvocation) {
    if (channel === undefined || simulator === undefined) throw new LifecycleRefusal('the function needs a channel')
    return { flow: new DefinitionFlow(simulator, channel.config, this.mspId), config: channel.config }
  }
}

function sourceOf(packageId: string) {
  return packageId === '' ? { unavailable: {} } : { localPackage: { packageId } }
}

function approvalMap(differences: ReadonlyMap<string, readonly string[]>): Map<string, boolean> {
  return new Map([...differences].map(([mspId, items]) => [mspId, items.length === 0]))
}

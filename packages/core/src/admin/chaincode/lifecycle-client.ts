import type { Gateway } from '../../client/gateway.ts'
import type { CallOptions } from '../../client/options.ts'
import { collectionPackage } from '../../config/collections.ts'
import { HeddleError } from '../../model/errors.ts'
import { Config } from '../../model/messages/configtx.ts'
import {
  ApproveChaincodeDefinitionForMyOrgArgs,
  CheckCommitReadinessArgs,
  CheckCommitReadinessResult,
  CommitChaincodeDefinitionArgs,
  QueryApprovedChaincodeDefinitionArgs,
  QueryApprovedChaincodeDefinitionResult,
  QueryChaincodeDefinitionArgs,
  QueryChaincodeDefinitionResult,
  QueryInstalledChaincodesArgs,
  QueryInstalledChaincodesResult,
} from '../../model/messages/lifecycle.ts'
import { LIFECYCLE_NAMESPACE } from '../../model/namespace.ts'
import { packageIdOf } from '../../node/peer/chaincode/chaincode-registry.ts'
import type { Definition, DefinitionParameters } from './definition-parameters.ts'

/** The status with which `_lifecycle` responds to a name that has no definition. */
const NOT_FOUND = 404

function argumentsOf({ collections, ...parameters }: DefinitionParameters) {
  return { ...parameters, collections: collections.length === 0 ? undefined : collectionPackage(collections) }
}

/** Calls `_lifecycle` on one channel as the administrator of one organization. */
export class LifecycleClient {
  private readonly ownPeers: CallOptions
  private readonly queryOptions: CallOptions

  /** @param queriesOwnPeers whether only the organization's own peers may answer queries about definitions */
  constructor(
    readonly mspId: string,
    private readonly gateway: Gateway,
    private readonly channel: string,
    queriesOwnPeers = false,
  ) {
    this.ownPeers = { endorsingOrganizations: [mspId] }
    this.queryOptions = queriesOwnPeers ? this.ownPeers : {}
  }

  /** Returns the committed definition with its approvals by MSP ID; undefined if there is none. */
  async definition(name: string): Promise<(Definition & { readonly approvals: ReadonlyMap<string, boolean> }) | undefined> {
    try {
      const args = QueryChaincodeDefinitionArgs.encode({ name })
      const found = QueryChaincodeDefinitionResult.decode(
        await this.contract.evaluate('QueryChaincodeDefinition', args, this.queryOptions),
      )
      const collections = found.collections?.config.flatMap(({ staticCollectionConfig }) => staticCollectionConfig ?? []) ?? []
      return { ...found, sequence: Number(found.sequence), collections }
    } catch (error) {
      if (error instanceof HeddleError && error.code === 'EVALUATE_REFUSED' && error.data.status === NOT_FOUND) return undefined
      throw error
    }
  }

  /** Returns whether the organization has approved a definition, or a later definition has made that unnecessary. */
  async hasApproved(parameters: DefinitionParameters): Promise<boolean> {
    const committed = await this.definition(parameters.name)
    if (committed !== undefined && committed.sequence >= parameters.sequence)
      return committed.sequence > parameters.sequence || committed.approvals.get(this.mspId) === true
    return (await this.approvals(parameters)).get(this.mspId) === true
  }

  /** Returns, by MSP ID, whether each member of the channel has approved a definition that is not committed yet. */
  async approvals(parameters: DefinitionParameters): Promise<ReadonlyMap<string, boolean>> {
    const args = CheckCommitReadinessArgs.encode(argumentsOf(parameters))
    return CheckCommitReadinessResult.decode(await this.contract.evaluate('CheckCommitReadiness', args, this.queryOptions))
      .approvals
  }

  /** Returns whether a peer of the organization has the code of a configured chaincode. */
  async hasInstalled({ name, version }: DefinitionParameters): Promise<boolean> {
    const result = await this.contract.evaluate(
      'QueryInstalledChaincodes',
      QueryInstalledChaincodesArgs.encode({}),
      this.ownPeers,
    )
    const { installedChaincodes } = QueryInstalledChaincodesResult.decode(result)
    return installedChaincodes.some(({ packageId }) => packageId === packageIdOf(name, version))
  }

  /** @param current the committed definition, if a package that was installed and approved for it is to stay */
  async approve(parameters: DefinitionParameters, current?: Definition): Promise<void> {
    const { name, version } = parameters
    const kept = current && (await this.installedPackage(name, current))
    const source = { localPackage: { packageId: kept ?? packageIdOf(name, version) } }
    const args = ApproveChaincodeDefinitionForMyOrgArgs.encode({ ...argumentsOf(parameters), source })
    await this.contract.submit('ApproveChaincodeDefinitionForMyOrg', args, this.ownPeers)
  }

  /** @param approving the MSP IDs that endorse; by default the gateway chooses, and may choose one that has not approved */
  async commit(parameters: DefinitionParameters, approving?: readonly string[]): Promise<void> {
    const args = CommitChaincodeDefinitionArgs.encode(argumentsOf(parameters))
    await this.contract.submit(
      'CommitChaincodeDefinition',
      args,
      approving === undefined ? {} : { endorsingOrganizations: approving },
    )
  }

  /** Returns the channel config at one of the organization's peers. */
  async channelConfig(): Promise<Config> {
    const { gateway, channel, ownPeers } = this
    return Config.decode(await gateway.channel(channel).contract('cscc').evaluate('GetChannelConfig', channel, ownPeers))
  }

  /** Returns the package in the organization's approval of the committed definition, unless that is configured code. */
  private async installedPackage(name: string, { sequence, version }: Definition): Promise<string | undefined> {
    if ((await this.definition(name))?.approvals.get(this.mspId) !== true) return undefined
    const args = QueryApprovedChaincodeDefinitionArgs.encode({ name, sequence })
    const result = await this.contract.evaluate('QueryApprovedChaincodeDefinition', args, this.ownPeers)
    const packageId = QueryApprovedChaincodeDefinitionResult.decode(result).source?.localPackage?.packageId
    return packageId === packageIdOf(name, version) ? undefined : packageId
  }

  private get contract() {
    return this.gateway.channel(this.channel).contract(LIFECYCLE_NAMESPACE)
  }
}

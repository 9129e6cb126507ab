import { existsSync } from 'node:fs'
import { join, resolve } from 'node:path'
import type { KeyedMutex } from '@heddle/api/utilities'
import type { Network } from '@heddle/sdk'
import type { SettingChange } from '@heddle/sdk/types'
import { releasePorts } from './inspect-ports.ts'
import type { InspectSetup } from './inspect-preload.ts'
import type { ChaincodeProject } from './project.ts'
import type { StoredData } from './stored-data.ts'

export interface DeploymentOptions {
  readonly channels: readonly string[]
  /** The chaincode name on the channels. */
  readonly name: string
  /** A signature policy, or undefined for the current one, which at first is a majority. */
  readonly endorsement: string | undefined
  /** The path of a collections_config.json, or undefined for the one in the project's folder, if any. */
  readonly collectionsConfig?: string | undefined
  readonly acceptDataLoss?: boolean | undefined
  readonly inspect: InspectSetup | undefined
  /** Shared by all deployments, and keyed by folder. A build must not replace the files that another contract is just loading. */
  readonly folders: KeyedMutex
  /** Undefined if the blocks do not show all data, as in a fork. */
  readonly stored: StoredData | undefined
}

/** Returns the path of the given collections file, or else of the project's own if it has one. */
export function collectionsFile({ folder }: ChaincodeProject, given?: string): string | undefined {
  const path = resolve(given ?? join(folder, 'collections_config.json'))
  return given !== undefined || existsSync(path) ? path : undefined
}

/** Deploys a chaincode project to its channels repeatedly, each time with a new version and the next sequence. */
export class Deployment {
  private readonly project: ChaincodeProject
  private readonly options: DeploymentOptions
  private builds = 0

  constructor(project: ChaincodeProject, options: DeploymentOptions) {
    this.project = project
    this.options = options
  }

  /** Returns the definition of the next build. */
  nextDefinition() {
    const { endorsement, collectionsConfig, acceptDataLoss } = this.options
    const collections = collectionsFile(this.project, collectionsConfig)
    return {
      project: this.project.folder,
      // Each build needs a unique version, because peers identify code by name and version, even across restarts.
      version: `dev-${Date.now().toString(36)}-${++this.builds}`,
      ...(endorsement === undefined ? {} : { endorsement }),
      ...(collections === undefined ? {} : { collections }),
      ...(acceptDataLoss === true && { acceptDataLoss }),
    }
  }

  /**
   * Builds the project and deploys it. Calls run one at a time, in order.
   *
   * @returns the version, the elapsed milliseconds, and the changes of other settings if there are any
   * @throws ChaincodeError CHAINCODE_LOAD_FAILED, NetworkError NETWORK_CHAINCODE_NOT_DEPLOYED
   */
  next(
    network: Network,
  ): Promise<{ readonly version: string; readonly milliseconds: number; readonly changes?: readonly SettingChange[] }> {
    return this.options.folders.run(this.project.folder, async () => {
      const started = performance.now()
      const { channels, name, inspect, stored } = this.options
      // Until the contract has data, its author can change the schemas freely.
      const isUnused = stored !== undefined && !(await stored.has(network, name))
      const definition = { ...this.nextDefinition(), ...(isUnused && { acceptDataLoss: true }) }
      if (inspect !== undefined) await releasePorts(inspect)
      const deployed = []
      for (const channel of channels) deployed.push(await network.channel(channel).deploy(name, definition))
      const changes = deployed[0]!.changes.filter(({ setting }) => setting !== 'version')
      return { version: definition.version, milliseconds: performance.now() - started, ...(changes.length > 0 && { changes }) }
    })
  }
}

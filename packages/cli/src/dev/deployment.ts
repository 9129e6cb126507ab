import { existsSync } from 'node:fs'
import { join, resolve } from 'node:path'
import process from 'node:process'
import type { Network } from '@heddle/core'
import { Mutex } from '@heddle/core/plugin'
import { CommandError } from '../errors.ts'
import { CompileError, type CompileJob } from './compile.ts'
import { compileInThread } from './compile-thread.ts'
import { releasePorts } from './inspect-ports.ts'
import type { ChaincodeProject } from './project.ts'
import { type InspectPorts, writeStartModule } from './start-module.ts'

export interface DeploymentOptions {
  readonly channel: string
  /** The chaincode name on the channel. */
  readonly name: string
  /** A signature policy, or undefined for the channel's default, a majority. */
  readonly endorsement: string | undefined
  /** The path of a collections_config.json, or undefined for the one in the project's folder, if any. */
  readonly collectionsConfig?: string | undefined
  readonly inspect: InspectPorts | undefined
}

/** A build of a project: the module to load and its unique version. */
export interface Build {
  readonly module: string
  readonly version: string
}

/** Starts compiling a project. It can be called before anything else is loaded. */
export function firstModule({ folder, entry, typescript }: ChaincodeProject): Promise<string> {
  if (typescript === undefined) return Promise.resolve(entry)
  const compiled = compileInThread({ folder, entry, sources: typescript.sources } satisfies CompileJob)
  // A failure is reported when the promise is awaited.
  compiled.catch(() => {})
  return compiled
}

/** Deploys a chaincode project to a channel repeatedly, each time with a new version and the next sequence. */
export class Deployment {
  private readonly project: ChaincodeProject
  private readonly options: DeploymentOptions
  private builds = 0
  private readonly mutex = new Mutex()

  constructor(project: ChaincodeProject, options: DeploymentOptions) {
    this.project = project
    this.options = options
  }

  /** @throws CommandError COMMAND_COMPILE_FAILED */
  async build(compiled: Promise<string> = firstModule(this.project)): Promise<Build> {
    const { inspect, name } = this.options
    // The start module goes next to the compiled output, where imports of the project's packages resolve.
    const folder = join(this.project.folder, 'node_modules', '.cache', 'heddle')
    const build = ++this.builds
    // Each build needs a unique version, because peers identify code by name and version, even across restarts.
    const version = `dev-${Date.now().toString(36)}-${build}`
    const entry = await compiled.catch((error: Error) => {
      if (!(error instanceof CompileError)) throw error
      throw new CommandError('COMMAND_COMPILE_FAILED', error.message, error.data, { cause: error })
    })
    if (this.project.type !== 'node' || (inspect === undefined && this.project.typescript === undefined))
      return { module: entry, version }
    const sourceMaps = this.project.typescript !== undefined
    return { module: await writeStartModule(folder, `${name}-${process.pid}-${build}`, { entry, inspect, sourceMaps }), version }
  }

  /** Returns the chaincode definition for a build. */
  definition({ module, version }: Build) {
    const { endorsement, collectionsConfig } = this.options
    const collections = resolve(collectionsConfig ?? join(this.project.folder, 'collections_config.json'))
    const hasCollections = collectionsConfig !== undefined || existsSync(collections)
    const code = this.project.type === 'node' ? { module } : { project: this.project.folder }
    return { ...code, version, ...(endorsement === undefined ? {} : { endorsement }), ...(hasCollections ? { collections } : {}) }
  }

  /**
   * Compiles the project if necessary and deploys it. Calls run one at a time, in order.
   *
   * @param built the result of an earlier call to `build`
   * @returns the version and the elapsed milliseconds
   * @throws CommandError COMMAND_COMPILE_FAILED, NetworkError NETWORK_CHAINCODE_NOT_DEPLOYED
   */
  next(network: Network, built?: Promise<Build>): Promise<{ readonly version: string; readonly milliseconds: number }> {
    return this.mutex.run(() => this.deploy(network, built))
  }

  private async deploy(network: Network, built: Promise<Build> | undefined): Promise<{ version: string; milliseconds: number }> {
    const started = performance.now()
    const { channel, name, inspect } = this.options
    const build = await (built ?? this.build())
    if (inspect !== undefined) await releasePorts(inspect)
    await network.channel(channel).deploy(name, this.definition(build))
    return { version: build.version, milliseconds: performance.now() - started }
  }
}

import { join, resolve } from 'node:path'
import process from 'node:process'
import { fileURLToPath } from 'node:url'
import {
  type ChaincodeBuild,
  ChaincodeError,
  type ChaincodeInstance,
  type ChaincodeRuntime,
  type ChaincodeSource,
  type PluginContext,
} from '@heddle/api/chaincode-runtime'
import type { Logger } from '@heddle/api/utilities'
import { nodePathsOf, type OsUser } from '@heddle/chaincode-node'
import { type Build, BuildStore, SharedBuilds } from './build-store.ts'
import type { ProcessOptions } from './options.ts'
import { openPath, resolveUser } from './os-user.ts'
import { Supervisor } from './supervisor.ts'

export type ProcessRuntimeContext = Pick<PluginContext, 'node' | 'mspId' | 'base' | 'local'> & {
  readonly environment: Pick<PluginContext['environment'], 'clock' | 'logger' | 'disk'>
}

/** Builds chaincode projects and packages with the toolchains of the machine, and runs each in a supervised process. */
export class ProcessRuntime implements ChaincodeRuntime {
  readonly name = 'processes'
  private readonly context: ProcessRuntimeContext
  private readonly options: ProcessOptions
  private readonly logger: Logger
  private readonly stopping = new AbortController()
  private readonly chaincodes = new Set<ChaincodeInstance>()
  private readonly loads = new Set<Promise<unknown>>()
  private user: OsUser | undefined
  private store: BuildStore | undefined

  constructor(context: ProcessRuntimeContext, options: ProcessOptions) {
    this.context = context
    this.options = options
    this.logger = context.environment.logger.child({ subsystem: 'chaincode' })
  }

  /** @throws ChaincodeError CHAINCODE_LOAD_FAILED if the configured user cannot be used */
  async start(): Promise<void> {
    const { options, logger, context } = this
    const root = this.root()
    if (options.user !== undefined) {
      try {
        if (root === undefined) throw new Error("a peer without a data folder also needs the option 'folder'")
        this.user = await resolveUser(options.user)
        // The default folder is below DATA/nodes/PEER, where everything else stays closed to the user.
        if (options.folder === undefined) await openPath(resolve(context.environment.disk.realPath('')!, '../..'), root)
      } catch (cause) {
        const message = `processChaincode.options.user: ${(cause as Error).message}`
        throw new ChaincodeError('CHAINCODE_LOAD_FAILED', message, { user: options.user }, { cause })
      }
    }
    const shared = context.local?.shared('chaincode builds', () => new SharedBuilds()) ?? new SharedBuilds()
    const { clock } = context.environment
    this.store = new BuildStore({ root, options, shared, clock, logger, user: this.user, signal: this.stopping.signal })
  }

  async stop(): Promise<void> {
    this.stopping.abort(new ChaincodeError('CHAINCODE_RUNTIME_STOPPED', 'the runtime was stopped'))
    await Promise.all([...this.chaincodes].map((chaincode) => chaincode.close()))
    await Promise.allSettled(this.loads)
  }

  load(name: string, source: ChaincodeSource): Promise<ChaincodeInstance> {
    return this.withBuild(name, source, async (build, id) => {
      const { mspId, environment } = this.context
      let isStarted = false
      const supervisor = new Supervisor({
        ...{ name: build.project.name, id, mspId, user: this.user, options: this.options },
        ...{ clock: environment.clock, logger: this.logger },
        launch: () => build.builder.launch(build.project, nodePathsOf(this.context)),
        closed: () => {
          this.chaincodes.delete(chaincode)
          // A build that does not start may be damaged, for example by a power loss.
          return isStarted || this.stopping.signal.aborted ? build.release() : build.discard()
        },
      })
      const { chaincode } = supervisor
      this.chaincodes.add(chaincode)
      try {
        await supervisor.start()
      } catch (error) {
        await chaincode.close()
        throw error
      }
      isStarted = true
      return chaincode
    })
  }

  build(name: string, source: ChaincodeSource): Promise<ChaincodeBuild> {
    return this.withBuild(name, source, async ({ project, release }) => ({ folder: project.folder, release }))
  }

  /** Builds the source and passes the build to `use`, which must release it. */
  private async withBuild<T>(name: string, source: ChaincodeSource, use: (build: Build, id: string) => Promise<T>): Promise<T> {
    const { signal } = this.stopping
    const loading = (async () => {
      signal.throwIfAborted()
      if (source.kind !== 'project' && source.kind !== 'package')
        throw new Error('this runtime accepts only projects and packages')
      const build = await this.store!.acquire(name, source)
      if (!signal.aborted) return use(build, source.kind === 'package' ? source.id : `${name}:${source.version}`)
      await build.release()
      throw signal.reason
    })()
    this.loads.add(loading)
    try {
      return await loading
    } catch (cause) {
      signal.throwIfAborted()
      const chaincode = source.kind === 'package' ? source.label : name
      const message = `chaincode ${chaincode}: ${(cause as Error).message}`
      throw new ChaincodeError('CHAINCODE_LOAD_FAILED', message, { chaincode }, { cause })
    } finally {
      this.loads.delete(loading)
    }
  }

  private root(): string | undefined {
    const { base, node, environment } = this.context
    const { folder } = this.options
    if (folder === undefined) return environment.disk.realPath('chaincodes/builds')
    return join(resolve(base === undefined ? process.cwd() : fileURLToPath(new URL('.', base)), folder), node)
  }
}

import {
  type ChaincodeConnection,
  ChaincodeError,
  type ChaincodeInstance,
  type ChaincodeListener,
  type ChaincodeRuntime,
  type ChaincodeSource,
} from '@heddle/api/chaincode-runtime'
import type { Clock, Logger, Random } from '@heddle/api/utilities'
import { type ChaincodeLimits, DEFAULT_CHAINCODE_LIMITS, REGISTRATION_WAIT_MS } from './limits.ts'
import { RegistrationListener } from './listener.ts'
import { RegisteredChaincode } from './registered-chaincode.ts'
import { ServerConnection } from './server-connection.ts'

/** The options of the runtime; see {@link ChaincodeLimits}. */
export type ExternalRuntimeOptions = Partial<ChaincodeLimits>

export interface ExternalRuntimeDeps {
  readonly clock: Clock
  readonly random: Random
  readonly logger: Logger
  readonly options?: ExternalRuntimeOptions
}

/**
 * Runs chaincode in separate processes, written with any of Fabric's shims. The peer either connects to the chaincode's
 * server or waits for the chaincode to register.
 *
 * Loading does not wait for the process. A process that starts late, or restarts after a crash, is connected when it
 * becomes available. Until then, an invocation waits for up to the dial timeout and fails with CHAINCODE_UNREACHABLE.
 */
export class ExternalRuntime implements ChaincodeRuntime {
  readonly name = 'external'
  private readonly deps: ExternalRuntimeDeps
  private readonly limits: ChaincodeLimits
  private readonly instances = new Set<RegisteredChaincode>()
  private readonly listeners = new Map<string, Promise<RegistrationListener>>()
  private stopped = false

  constructor(deps: ExternalRuntimeDeps) {
    this.deps = { ...deps, logger: deps.logger.child({ subsystem: 'chaincode' }) }
    this.limits = { ...DEFAULT_CHAINCODE_LIMITS, ...deps.options }
  }

  async start(): Promise<void> {}

  async stop(): Promise<void> {
    this.stopped = true
    await Promise.all([...this.instances].map((instance) => instance.close()))
  }

  async load(name: string, source: ChaincodeSource): Promise<ChaincodeInstance> {
    if (this.stopped) throw stoppedError()
    if (source.kind !== 'server') {
      const message = `chaincode ${name} is ${source.kind === 'object' ? 'an object' : `a ${source.kind}`}; this runtime only accepts chaincode servers`
      throw new ChaincodeError('CHAINCODE_LOAD_FAILED', message, { chaincode: name })
    }
    const ids = [name, ...(source.ids ?? [])]
    try {
      const { connection } = source
      return await ('listen' in connection
        ? this.awaitRegistration(name, ids, connection)
        : this.connectToServer(name, ids, connection))
    } catch (cause) {
      if (cause instanceof ChaincodeError) throw cause
      const message = `chaincode ${name}: ${(cause as Error).message}`
      throw new ChaincodeError('CHAINCODE_LOAD_FAILED', message, { chaincode: name }, { cause })
    }
  }

  /** Returns the bound port of a listener, which is useful when it was configured with port 0. */
  async portOf(listen: string): Promise<number | undefined> {
    return (await this.listeners.get(listen))?.port
  }

  private connectToServer(
    name: string,
    ids: readonly string[],
    connection: Exclude<(ChaincodeSource & { kind: 'server' })['connection'], ChaincodeListener>,
  ): RegisteredChaincode {
    const { clock, random, logger } = this.deps
    const { limits } = this
    let server: ServerConnection | undefined
    const chaincode = this.instance(name, ids, connection, () => server?.close())
    server = new ServerConnection({ connection, chaincode, limits, clock, random, logger })
    this.instances.add(chaincode)
    return chaincode
  }

  private async awaitRegistration(
    name: string,
    ids: readonly string[],
    listener: ChaincodeListener,
  ): Promise<RegisteredChaincode> {
    const open = await this.listen(listener)
    const chaincode = this.instance(name, ids, { dialTimeout: REGISTRATION_WAIT_MS }, async () => {
      open.remove(chaincode)
      if (!open.isIdle) return
      this.listeners.delete(listener.listen)
      await open.close()
    })
    open.add(chaincode)
    this.instances.add(chaincode)
    if (this.stopped) {
      await chaincode.close()
      throw stoppedError()
    }
    return chaincode
  }

  private async listen(listener: ChaincodeListener): Promise<RegistrationListener> {
    let opening = this.listeners.get(listener.listen)
    if (opening === undefined) {
      opening = RegistrationListener.open({ listener, limits: this.limits, ...this.deps })
      this.listeners.set(listener.listen, opening)
      opening.catch(() => this.listeners.delete(listener.listen))
    }
    const open = await opening
    if (JSON.stringify(open.listener) === JSON.stringify(listener)) return open
    const message = `chaincodes that register at ${listener.listen} have different TLS settings`
    throw new ChaincodeError('CHAINCODE_LOAD_FAILED', message, { address: listener.listen })
  }

  private instance(
    name: string,
    ids: readonly string[],
    { dialTimeout, absence: failedConnectTimeout = dialTimeout }: Pick<ChaincodeConnection, 'dialTimeout' | 'absence'>,
    close: () => void | Promise<void>,
  ): RegisteredChaincode {
    const { clock } = this.deps
    const chaincode: RegisteredChaincode = new RegisteredChaincode({
      name,
      ids,
      connectTimeout: dialTimeout,
      failedConnectTimeout,
      concurrent: this.limits.concurrent,
      clock,
      close: () => {
        this.instances.delete(chaincode)
        return close()
      },
    })
    return chaincode
  }
}

function stoppedError(): ChaincodeError {
  return new ChaincodeError('CHAINCODE_RUNTIME_STOPPED', 'the runtime was stopped')
}

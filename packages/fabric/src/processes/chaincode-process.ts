import { randomBytes, timingSafeEqual } from 'node:crypto'
import { ChaincodeError } from '@heddle/api/chaincode-runtime'
import type { Clock, Logger } from '@heddle/api/utilities'
import { writeLogLine } from '@heddle/api/utilities'
import { type ChaincodeHandler, Child, type OsUser } from '@heddle/chaincode-node'
import { DEFAULT_CHAINCODE_LIMITS as LIMITS } from '../chaincode/limits.ts'
import { RegistrationListener } from '../chaincode/listener.ts'
import type { HandlerOwner, RegisteredChaincode } from '../chaincode/registered-chaincode.ts'
import type { Launch } from './builder.ts'
import { chaincodeEnvironment } from './environment.ts'
import type { ProcessOptions } from './options.ts'
import { connectPipe } from './pipe-connection.ts'

export interface ProcessDeps {
  /** The chaincode name or package label, for logs and errors. */
  readonly name: string
  /** The package ID, or the name and version. */
  readonly id: string
  readonly mspId: string
  readonly user: OsUser | undefined
  readonly options: ProcessOptions
  readonly clock: Clock
  readonly logger: Logger
}

/** One run of a chaincode process. */
export interface ChaincodeProcess {
  /**
   * Resolves when the process has registered.
   *
   * @throws Error with the process's output if it ends first
   */
  readonly registered: Promise<void>
  /** Resolves to a description of how the process ended, after its resources are released. It never rejects. */
  readonly ended: Promise<string>
  kill(): void
}

/**
 * Starts a process and attaches its connection to `chaincode`. The process and its connection end together.
 *
 * A process that dials the peer gets its own loopback port and a random chaincode ID, which is valid for one
 * registration. Another local process therefore cannot take its place unless it can read its environment.
 */
export async function startProcess(launch: Launch, chaincode: RegisteredChaincode, deps: ProcessDeps): Promise<ChaincodeProcess> {
  const { name, mspId, user, options, clock, logger } = deps
  const hasPipe = launch.transport === 'pipe'
  const secret = randomBytes(32).toString('hex')
  const id = hasPipe ? deps.id : `${name}:${secret}`
  const listener = hasPipe
    ? undefined
    : await RegistrationListener.open({ listener: { listen: '127.0.0.1:0' }, limits: LIMITS, clock, logger })
  const address = listener && `127.0.0.1:${listener.port}`
  let child: Child
  try {
    child = new Child({
      ...{ command: launch.command, cwd: launch.cwd, user, secret },
      sockets: hasPipe ? (launch.confinement === undefined ? 1 : 2) : 0,
      args: address === undefined ? launch.args : [...launch.args, `--peer.address=${address}`],
      env: { ...chaincodeEnvironment(id, mspId), CORE_PEER_ADDRESS: address, ...options.env, ...launch.env },
      // Standard output belongs to the application that hosts the peer.
      onLine: (line) => writeLogLine(`[${name} ${mspId}] ${line}`),
    })
  } catch (error) {
    await listener?.close()
    throw error
  }

  const registration = Promise.withResolvers<void>()
  let handler: ChaincodeHandler | undefined
  let failure: string | undefined
  const abort = (reason: string): void => {
    failure ??= reason
    child.kill()
  }
  const timer = clock.setTimer(options.startTimeout, () => abort(`did not register within ${options.startTimeout} ms`))
  const owner: HandlerOwner = {
    name,
    expects: (given) => isEqual(given, id),
    rejectionReason: (given) => (handler === undefined && isEqual(given, id) ? undefined : 'this ID is not expected here'),
    attach(registered) {
      timer.cancel()
      handler = registered
      chaincode.attach(registered)
      registration.resolve()
    },
    detach(closed, reason) {
      chaincode.detach(closed, reason)
      if (reason.code === 'CHAINCODE_PROTOCOL_BROKEN') abort(`was stopped: ${reason.message}`)
      // Before registration, a process closes its pipe only by ending, and its own exit status says more.
      else if (handler !== undefined) child.kill()
    },
  }
  listener?.add(owner)
  const [pipe, files] = [child.socket(3), child.socket(4)]
  const piped = pipe && connectPipe(pipe, owner, LIMITS, clock)
  if (files !== undefined) launch.confinement?.serve(files)

  const ended = child.exited.then(async ({ description }) => {
    timer.cancel()
    const message = `the process of chaincode ${name} ended`
    ;(handler ?? piped)?.end(new ChaincodeError('CHAINCODE_CRASHED', message, { chaincode: name }))
    await listener?.close()
    const how = failure ?? description
    if (handler === undefined) registration.reject(new Error(child.withOutput(`its process (${launch.command}) ${how}`)))
    return how
  })
  return { registered: registration.promise, ended, kill: () => child.kill() }
}

function isEqual(given: string, expected: string): boolean {
  const [a, b] = [Buffer.from(given), Buffer.from(expected)]
  return a.length === b.length && timingSafeEqual(a, b)
}

import { ChaincodeError, type ChaincodeListener } from '@heddle/api/chaincode-runtime'
import type { Clock, Logger } from '@heddle/api/utilities'
import { messageOf } from '@heddle/api/utilities'
import { ChaincodeHandler } from '@heddle/chaincode-node'
import { Status } from '@heddle/client/protocol'
import { isLoopbackAddress, parseAddress } from '@heddle/sdk/host'
import type { Methods, StreamCall, StreamReceiver } from '../grpc/method.ts'
import { GrpcServer } from '../grpc/server.ts'
import { GrpcStatus } from '../grpc/status.ts'
import { type ChaincodeLimits, REGISTRATION_TIMEOUT_MS } from './limits.ts'
import type { HandlerOwner } from './registered-chaincode.ts'

export interface ListenerDeps {
  readonly listener: ChaincodeListener
  readonly limits: ChaincodeLimits
  readonly clock: Clock
  readonly logger: Logger
}

/**
 * The listener where chaincode processes connect and register (Fabric's ChaincodeSupport.Register). Several chaincodes
 * can share it.
 */
export class RegistrationListener {
  readonly listener: ChaincodeListener
  private readonly limits: ChaincodeLimits
  private readonly clock: Clock
  private readonly logger: Logger
  private readonly chaincodes = new Set<HandlerOwner>()
  private readonly handlers = new Set<ChaincodeHandler>()
  private server: GrpcServer | undefined

  private constructor({ listener, limits, clock, logger }: ListenerDeps) {
    this.listener = listener
    this.limits = limits
    this.clock = clock
    this.logger = logger
  }

  /**
   * @throws ServiceError SERVICE_LISTEN_FAILED, SERVICE_BAD_CERTIFICATE
   * @throws ChaincodeError CHAINCODE_LOAD_FAILED for plain text on an address other than loopback
   */
  static async open(deps: ListenerDeps): Promise<RegistrationListener> {
    const created = new RegistrationListener(deps)
    const { host, port } = parseAddress(deps.listener.listen)
    const { tls } = deps.listener
    if (tls === undefined && !isLoopbackAddress(host)) {
      const message = `anyone could register chaincode at ${deps.listener.listen} in plain text; set 'tls' or use a loopback address`
      throw new ChaincodeError('CHAINCODE_LOAD_FAILED', message, { address: deps.listener.listen })
    }
    const methods: Methods = {
      '/protos.ChaincodeSupport/Register': { kind: 'stream', open: (call) => created.accept(call) },
    }
    const { limits, logger } = deps
    created.server = await GrpcServer.listen({
      host,
      port,
      methods,
      logger,
      limits: { messageBytes: limits.messageBytes, grace: 0 },
      ...(tls === undefined
        ? {}
        : { tls: { key: tls.key, certificate: tls.certificate, clientAuthorities: [tls.clientAuthority] } }),
    })
    return created
  }

  get port(): number {
    return this.server!.port
  }

  get isIdle(): boolean {
    return this.chaincodes.size === 0
  }

  add(chaincode: HandlerOwner): void {
    this.chaincodes.add(chaincode)
  }

  remove(chaincode: HandlerOwner): void {
    this.chaincodes.delete(chaincode)
  }

  async close(): Promise<void> {
    const reason = new ChaincodeError('CHAINCODE_RUNTIME_STOPPED', 'the peer is stopping')
    for (const handler of [...this.handlers]) handler.end(reason)
    await this.server?.stop()
  }

  private accept(call: StreamCall): StreamReceiver {
    let chaincode: HandlerOwner | undefined
    const handler: ChaincodeHandler = new ChaincodeHandler({
      get chaincode() {
        return chaincode?.name ?? '(unregistered)'
      },
      stream: {
        send: (message) => call.send(message),
        drained: () => call.drained(),
        pause: () => call.pause(),
        resume: () => call.resume(),
        end: (error) => call.end(statusOf(error)),
      },
      limits: this.limits,
      rejectionReason: (id) => {
        chaincode = this.findChaincode(id)
        return chaincode === undefined ? `no chaincode '${id.slice(0, 200)}' is expected here` : chaincode.rejectionReason(id)
      },
      ready: () => {
        timer.cancel()
        call.identify({ mspId: '(chaincode)', id: chaincode!.name })
        this.logger.info({ chaincode: chaincode!.name, from: call.remoteAddress }, 'chaincode registered')
        chaincode!.attach(handler)
      },
      ended: (reason) => {
        timer.cancel()
        this.handlers.delete(handler)
        const fields = { chaincode: chaincode?.name, from: call.remoteAddress, code: reason.code, reason: reason.message }
        if (reason.code === 'CHAINCODE_RUNTIME_STOPPED') this.logger.debug(fields, 'chaincode connection closed on shutdown')
        else this.logger.warn(fields, 'chaincode disconnected')
        if (handler.wasReady) chaincode!.detach(handler, reason)
      },
    })
    this.handlers.add(handler)
    const disconnected = (why: string): void =>
      handler.end(new ChaincodeError('CHAINCODE_CRASHED', `the process of chaincode ${chaincode?.name ?? ''} ${why}`))
    const timer = this.clock.setTimer(REGISTRATION_TIMEOUT_MS, () =>
      disconnected(`did not register within ${REGISTRATION_TIMEOUT_MS} ms`),
    )
    call.signal.addEventListener('abort', () => disconnected('dropped the connection'), { once: true })
    return { message: (message) => handler.receive(message), halfClosed: () => disconnected('closed the connection') }
  }

  private findChaincode(id: string): HandlerOwner | undefined {
    let taken: HandlerOwner | undefined
    for (const chaincode of this.chaincodes) {
      if (chaincode.rejectionReason(id) === undefined) return chaincode
      if (chaincode.expects(id)) taken = chaincode
    }
    return taken
  }
}

/** Returns the gRPC status for a process that is disconnected. */
function statusOf(error: unknown): GrpcStatus | undefined {
  if (!(error instanceof ChaincodeError)) return undefined
  const status = error.code === 'CHAINCODE_RUNTIME_STOPPED' ? Status.UNAVAILABLE : Status.INVALID_ARGUMENT
  return new GrpcStatus(status, messageOf(error))
}

import { type ChaincodeConnection, ChaincodeError } from '@heddle/api/chaincode-runtime'
import { backoffDelay, type Clock, type Logger, type Random, type Timer, withJitter } from '@heddle/api/utilities'
import { ChaincodeHandler } from '@heddle/chaincode-node'
import { Status } from '@heddle/client/protocol'
import { GrpcClientStream } from '../grpc/client-stream.ts'
import type { GrpcStatus } from '../grpc/status.ts'
import { type ChaincodeLimits, INITIAL_BACKOFF_MS, KEEPALIVE_TIMEOUT_MS, MAX_BACKOFF_MS } from './limits.ts'
import type { HandlerOwner } from './registered-chaincode.ts'

export interface ServerConnectionDeps {
  readonly connection: ChaincodeConnection
  readonly chaincode: HandlerOwner
  readonly limits: ChaincodeLimits
  readonly clock: Clock
  readonly random: Random
  readonly logger: Logger
}

/** Maintains a connection to a chaincode server (Fabric's Chaincode.Connect), reconnecting until it is closed. */
export class ServerConnection {
  private readonly deps: ServerConnectionDeps
  private handler: ChaincodeHandler | undefined
  private timer: Timer | undefined
  private attempts = 0
  private closed = false

  constructor(deps: ServerConnectionDeps) {
    this.deps = deps
    this.dial()
  }

  close(): void {
    this.closed = true
    this.timer?.cancel()
    const reason = new ChaincodeError('CHAINCODE_RUNTIME_STOPPED', 'the runtime of the chaincode was stopped')
    this.handler?.end(reason)
  }

  /** @throws the TLS library's error if a certificate cannot be parsed */
  private dial(): void {
    const { connection, chaincode, limits, clock, logger } = this.deps
    const { address } = connection
    this.attempts++
    const stream = new GrpcClientStream({
      target: connection,
      path: '/protos.Chaincode/Connect',
      messageBytes: limits.messageBytes,
      keepalive: limits.keepalive,
      keepaliveTimeout: KEEPALIVE_TIMEOUT_MS,
      message: (message) => handler.receive(message),
      closed: (status) => handler.end(this.reasonOf(status, handler.wasReady)),
    })
    const handler: ChaincodeHandler = new ChaincodeHandler({
      chaincode: chaincode.name,
      stream,
      limits,
      rejectionReason: (id) => chaincode.rejectionReason(id),
      ready: () => {
        this.timer?.cancel()
        this.attempts = 0
        logger.info({ chaincode: chaincode.name, address }, 'connected to chaincode server')
        chaincode.attach(handler)
      },
      ended: (reason) => {
        this.timer?.cancel()
        chaincode.detach(handler, reason)
        if (this.closed) return
        const fields = { chaincode: chaincode.name, address, code: reason.code, reason: reason.message }
        if (this.attempts <= 1) logger.warn(fields, 'no connection to chaincode server')
        else logger.debug(fields, 'still no connection to chaincode server')
        this.scheduleReconnect()
      },
    })
    this.handler = handler
    // A server that accepts the connection but never registers is treated as unreachable.
    this.timer = clock.setTimer(connection.dialTimeout, () =>
      handler.end(unreachable(chaincode.name, address, `it did not register within ${connection.dialTimeout} ms`)),
    )
  }

  private scheduleReconnect(): void {
    const { clock, random } = this.deps
    const backoff = backoffDelay(this.attempts, INITIAL_BACKOFF_MS, MAX_BACKOFF_MS)
    // Jitter: many peers lose one server at the same moment.
    this.timer = clock.setTimer(withJitter(backoff, random), () => {
      try {
        this.dial()
      } catch (error) {
        this.deps.logger.error({ chaincode: this.deps.chaincode.name, err: error }, 'failed to dial chaincode server')
        this.scheduleReconnect()
      }
    })
  }

  private reasonOf({ status, message }: GrpcStatus, wasReady: boolean): ChaincodeError {
    const { chaincode, connection } = this.deps
    if (status === Status.RESOURCE_EXHAUSTED)
      return new ChaincodeError('CHAINCODE_PROTOCOL_BROKEN', `the server of chaincode ${chaincode.name}: ${message}`, {
        chaincode: chaincode.name,
        address: connection.address,
      })
    if (!wasReady) return unreachable(chaincode.name, connection.address, message)
    const text = `the server of chaincode ${chaincode.name} closed the connection: ${message === '' ? `status ${status}` : message}`
    return new ChaincodeError('CHAINCODE_CRASHED', text, { chaincode: chaincode.name, address: connection.address })
  }
}

function unreachable(chaincode: string, address: string, why: string): ChaincodeError {
  return new ChaincodeError(
    'CHAINCODE_UNREACHABLE',
    `the server of chaincode ${chaincode} at ${address} cannot be reached: ${why}`,
    {
      chaincode,
      address,
    },
  )
}

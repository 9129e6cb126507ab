import { systemClock } from '@heddle/api/internal/environment/clock'
import { systemRandom } from '@heddle/api/internal/environment/random'
import { ChannelClient, type ClientOf, type ContractBinding } from './channel-client.ts'
import { type Commit, restoreCommit } from './commit.ts'
import type { GatewayConnection } from './connection.ts'
import { GatewayContext } from './context.ts'
import type { Contract } from './contract.ts'
import { GatewayError } from './errors.ts'
import type { KnownName, NetworkNames } from './names.ts'
import { type ClientIdentity, checkGateway, checkSignature, DEFAULT_TIMEOUTS, type GatewayOptions } from './options.ts'
import { type Proposal, restoreProposal } from './proposal.ts'
import { createStepSemaphores, type StepSemaphores } from './semaphore.ts'
import { restoreTransaction, type Transaction } from './transaction.ts'

/**
 * A client's connection to a network, for one identity. It gives access to channels, contracts and transactions. As in
 * hyperledger/fabric-gateway, each step has its own type (proposal → transaction → commit), so steps cannot be called
 * out of order.
 */
export class Gateway<out N extends NetworkNames = NetworkNames> {
  private readonly context: GatewayContext
  private readonly defaultChannel: string | undefined
  private readonly channels = new Map<string, ChannelClient<N>>()

  /** @internal Use `connect` or `network.gateway`. */
  constructor(context: GatewayContext, defaultChannel: string | undefined) {
    this.context = context
    this.defaultChannel = defaultChannel
  }

  /** The identity that this gateway acts for. */
  get identity(): ClientIdentity {
    return this.context.identity
  }

  /** @throws GatewayError GATEWAY_UNKNOWN_CHANNEL */
  channel<Name extends string>(name: KnownName<Name, N['channel']>): ChannelClient<N> {
    let client = this.channels.get(name)
    if (client === undefined) {
      const known = this.context.connection.channels
      if (!known.includes(name) && this.context.connection.hasUnlistedChannels !== true)
        throw new GatewayError('GATEWAY_UNKNOWN_CHANNEL', `unknown channel '${name}'; available channels: ${known.join(', ')}`, {
          channels: known,
        })
      client = new ChannelClient(this.context, name)
      this.channels.set(name, client)
    }
    return client
  }

  /** An alias of {@link Gateway.channel}, under the name that Fabric's clients use. */
  network<Name extends string>(name: KnownName<Name, N['channel']>): ChannelClient<N> {
    return this.channel<string>(name)
  }

  /** Returns the client of a typed contract on the default channel. */
  contract<B extends ContractBinding>(contract: B & { readonly name: KnownName<B['name'], N['chaincode']> }): ClientOf<B>
  /** Returns a chaincode on the default channel, which is the one in the options or else the only channel. */
  contract<Name extends string>(chaincode: KnownName<Name, N['chaincode']>, contractName?: string): Contract
  contract(chaincode: string | ContractBinding, contractName?: string): unknown {
    const known = this.context.connection.channels
    const name = this.defaultChannel ?? (known.length === 1 ? known[0] : undefined)
    if (name === undefined)
      throw new GatewayError(
        'GATEWAY_UNKNOWN_CHANNEL',
        `specify the channel with gateway.channel(NAME).contract(...); available channels: ${known.join(', ') || 'none known'}`,
        { channels: known },
      )
    return this.channel(name).contract(chaincode as string, contractName)
  }

  /**
   * Restores a proposal from its bytes and an offline signature.
   *
   * @throws DecodeError, GatewayError GATEWAY_BAD_ARGUMENT
   */
  newSignedProposal(bytes: Uint8Array, signature: Uint8Array): Proposal {
    checkSignature(signature)
    return restoreProposal(this.context, bytes, signature)
  }

  newProposal(bytes: Uint8Array): Proposal {
    return restoreProposal(this.context, bytes, undefined)
  }

  /**
   * Restores a transaction from its bytes and an offline signature.
   *
   * @throws DecodeError, GatewayError GATEWAY_BAD_ARGUMENT
   */
  newSignedTransaction(bytes: Uint8Array, signature: Uint8Array): Transaction {
    checkSignature(signature)
    return restoreTransaction(this.context, bytes, signature)
  }

  newTransaction(bytes: Uint8Array): Transaction {
    return restoreTransaction(this.context, bytes, undefined)
  }

  newCommit(bytes: Uint8Array): Commit {
    return restoreCommit(this.context, bytes)
  }

  /** Ends this gateway's event streams. Further calls throw GATEWAY_CLOSED. */
  close(): void {
    this.context.closed.abort()
    this.context.connection.gatewayClosed?.()
  }

  [Symbol.dispose](): void {
    this.close()
  }
}

/**
 * Creates a gateway over a connection. `clock` and `random` default to those of the system. `ended` signals that the
 * network has stopped.
 *
 * @param semaphores shared by gateways that use the same peers
 * @param signer signs for the identity
 * @throws GatewayError GATEWAY_BAD_ARGUMENT
 */
export function createGateway(
  connection: GatewayConnection,
  identity: ClientIdentity,
  options: GatewayOptions & { readonly ended?: AbortSignal } = {},
  semaphores: StepSemaphores = createStepSemaphores(),
  signer = identity?.signer,
): Gateway {
  checkGateway(identity, options)
  const { timeouts, clock = systemClock, random = systemRandom(), ended, channel } = options
  const context = new GatewayContext(
    connection,
    identity,
    signer,
    { ...DEFAULT_TIMEOUTS, ...timeouts },
    clock,
    random,
    semaphores,
    ended,
    options,
  )
  return new Gateway(context, channel)
}

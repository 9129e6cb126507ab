import type { OrderingService } from '@heddle/api'
import type { Signer } from '@heddle/api/identity'
import type { OrderingCapabilities } from '@heddle/api/internal/ports/consenter'
import { coreToken } from '@heddle/api/internal/ports/tokens'
import { SerializedIdentity } from '@heddle/api/model'
import type { RemoteNode } from '@heddle/api/transport'
import type { Environment } from '@heddle/api/utilities'
import type { ChannelConfig } from '../channel/config/channel-config.ts'
import { consensusIdentity } from '../channel/config/raft-consenters.ts'
import type { OrderedChain } from './ordered-chain.ts'

/** What an orderer's channel knows about the other nodes, and its limits. */
export interface OrderingOptions {
  /** Returns the names of the channel's orderers under a config, including this one. Default: only this one. */
  readonly members?: (config: ChannelConfig) => readonly string[]
  /** Returns the names of the peers that may have the channel, or with a config those of its newest members. Default: none. */
  readonly peers?: (config?: ChannelConfig) => readonly string[]
  /** Whether consensus receives the messages of a node that is not a member, such as a follower. Default: no. */
  readonly acceptsMessagesFrom?: (node: string) => boolean
  /** Returns the SerializedIdentity of another orderer. Default: unknown until that orderer sends a message. */
  readonly identityOf?: (member: string) => Uint8Array | undefined
  /** Returns the `tlsKey` of an orderer in this process. */
  readonly tlsKeyOf?: (member: string) => string | undefined
  /** Returns what the plugin for a consensus type declares. Default: unknown. */
  readonly capabilitiesOf?: (consensusType: string) => OrderingCapabilities | undefined
  /** The total `queueWeight` of the envelopes in flight. */
  readonly capacity?: number
  /** Called when a config block was decided or fetched, before the next decision. */
  readonly onConfig?: (next: ChannelConfig) => void
}

export const OrderingOptionsToken = coreToken<OrderingOptions>('OrderingOptions')
export const OrdererSetToken = coreToken<OrdererSet>('OrdererSet')

/** The orderers of a channel under its current config. The functions need no `this`, so they can be passed on. */
export interface OrdererSet {
  /** Returns their names. */
  readonly members: () => readonly string[]
  /** Returns the SerializedIdentity by which consensus knows a node, if it is known. That of this node is. */
  readonly identityOf: (node: string) => Uint8Array | undefined
  readonly mspIdOf: (node: string) => string | undefined
  /** Returns a transport's handler that passes messages to consensus, from the nodes that may send them. */
  readonly receiver: (service: Pick<OrderingService, 'receive'>) => (from: RemoteNode, message: Uint8Array) => void
}

export function ordererSet(deps: {
  readonly chain: OrderedChain
  readonly options: OrderingOptions
  readonly signer: Signer
  readonly environment: Environment
}): OrdererSet {
  const { chain, options, signer } = deps
  const { self } = deps.environment.transport
  const members = (): readonly string[] => options.members?.(chain.config) ?? [self]
  const identityOf = (node: string): Uint8Array | undefined => {
    const identity = node === self ? signer.identity : options.identityOf?.(node)
    return identity && consensusIdentity(chain.config.ordering, identity, options.tlsKeyOf?.(node))
  }
  return {
    members,
    identityOf,
    mspIdOf(node) {
      const identity = identityOf(node)
      return identity && SerializedIdentity.decode(identity).mspid
    },
    receiver:
      (service) =>
      ({ name, identity, tlsKey }, message) => {
        if (members().includes(name) || options.acceptsMessagesFrom?.(name) === true)
          service.receive(name, message, consensusIdentity(chain.config.ordering, identity, tlsKey))
      },
  }
}

import type { Identity } from '@heddle/api/identity'
import { sha256Hex } from '@heddle/api/model'
import { anonymous, messageOf, type Tenant } from '@heddle/api/utilities'
import { type ClientIdentity } from '@heddle/client'
import { type Gateway, HeddleError, type PeerHost } from '@heddle/sdk'
import {
  checkAccess,
  type InspectedLedger,
  isCollectionMember,
  LedgerInspector,
  readCollection,
  validMember,
} from '@heddle/sdk/inspect'
import type { FastifyRequest } from 'fastify'
import { found, RestError } from './errors.ts'

/** The sender of a request, with the rules for what it may see and do. */
export interface Caller {
  /** The identity that it acts as; undefined for a viewer. */
  readonly identity: ClientIdentity | undefined
  /** To whom its requests are charged. */
  readonly tenant: Tenant
  /** The peer that serves it; undefined for a ledger folder. */
  readonly peer: PeerHost | undefined
  /** The names of the channels that it may read. */
  channels(): readonly string[]
  /** Returns a channel's inspector if the channel's ACL admits the caller to a resource, such as `qscc/GetBlockByNumber`. */
  inspect(channel: string, resource: string): LedgerInspector
  /** Whether it may read the state directly, which bypasses the access control of chaincodes. */
  mayReadState(): boolean
  /** Whether it may read the keys and values of a collection directly. */
  mayReadCollection(channel: string, chaincode: string, collection: string): Promise<boolean>
  /** Returns its client, for calls and events. */
  gateway(): Gateway
}

/** A caller with a ledger identity. The channel's current config decides each request, so a revocation takes effect at once. */
export class MemberCaller implements Caller {
  readonly identity: ClientIdentity
  readonly tenant: Tenant
  readonly peer: PeerHost
  private client: Gateway | undefined

  constructor(peer: PeerHost, identity: ClientIdentity) {
    this.peer = peer
    this.identity = identity
    this.tenant = { mspId: identity.mspId, id: sha256Hex(identity.identity) }
  }

  channels(): readonly string[] {
    return [...this.peer.channels.keys()].filter((channel) => {
      try {
        this.inspect(channel, 'qscc/GetChainInfo')
        return true
      } catch (error) {
        if (error instanceof HeddleError) return false
        throw error
      }
    })
  }

  inspect(channel: string, resource: string): LedgerInspector {
    const ledger = found(this.peer.channels.get(channel), `channel ${channel}`)
    checkAccess(resource, ledger.config, this.memberOf(ledger))
    return LedgerInspector.of(ledger)
  }

  mayReadState(): boolean {
    return this.peer.isAdministrator(this.identity.identity)
  }

  async mayReadCollection(channel: string, chaincode: string, name: string): Promise<boolean> {
    const ledger = this.peer.channels.get(channel)
    if (ledger === undefined || !this.mayReadState()) return false
    const collection = await readCollection(ledger.state, chaincode, name)
    return collection !== undefined && isCollectionMember(collection, this.memberOf(ledger), ledger.config.membership)
  }

  gateway(): Gateway {
    this.client ??= this.peer.connect(this.identity)
    return this.client
  }

  private memberOf({ config }: InspectedLedger): Identity {
    try {
      return validMember(this.identity.identity, config.membership, this.peer.environment.clock.now())
    } catch (cause) {
      if (!(cause instanceof HeddleError)) throw cause
      throw new RestError(
        'REST_FORBIDDEN',
        `the caller is not a member of channel ${config.channel}: ${messageOf(cause)}`,
        {},
        { cause },
      )
    }
  }
}

/** A caller without an identity. It sees what the blocks contain, which includes the public state, and it can do nothing. */
export class Viewer implements Caller {
  readonly identity = undefined
  readonly tenant: Tenant = anonymous('viewer')
  readonly peer: PeerHost | undefined
  private readonly source: { readonly channels: ReadonlyMap<string, InspectedLedger> }

  constructor(source: PeerHost | InspectedLedger) {
    this.peer = 'channels' in source ? source : undefined
    this.source = 'channels' in source ? source : { channels: new Map([[source.config.channel, source]]) }
  }

  channels(): readonly string[] {
    return [...this.source.channels.keys()]
  }

  inspect(channel: string): LedgerInspector {
    return LedgerInspector.of(found(this.source.channels.get(channel), `channel ${channel}`))
  }

  mayReadState(): boolean {
    return true
  }

  async mayReadCollection(): Promise<boolean> {
    return false
  }

  gateway(): Gateway {
    throw new RestError('REST_FORBIDDEN', 'this server is read-only: calls and events need an identity')
  }
}

/** Returns the caller of a request that has been authenticated. */
export type CallerOf = (request: FastifyRequest) => Caller

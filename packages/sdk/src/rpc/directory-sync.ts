import type { IdentityProvider } from '@heddle/api'
import { mayHaveRole } from '@heddle/api/internal/channel/roles'
import type { Address } from '@heddle/api/internal/model/address'
import { OrderError } from '@heddle/api/ordering-service'
import type { RemoteNode } from '@heddle/api/transport'
import type { Environment } from '@heddle/api/utilities'
import { backoffDelay, sleep, withJitter } from '@heddle/api/utilities'
import type { ConfigChain } from '@heddle/core/internal/channel/config/config-history'
import { ConfigHistory } from '@heddle/core/internal/channel/config/config-history'
import { isAddress } from '@heddle/core/internal/channel/config/listed-nodes'
import { withTimeout } from '@heddle/core/internal/concurrency/with-timeout'
import { memberOf } from '@heddle/core/internal/order/member-of'
import type { DirectoryNode, NetworkDirectory } from '../directory/network-directory.ts'
import { DIRECTORY, DirectoryRequest, pullConfigs } from './config-history.ts'
import {
  DIRECTORY_INITIAL_BACKOFF_MS,
  DIRECTORY_REFRESH_MS,
  DIRECTORY_REFRESH_PER_NODE_MS,
  DIRECTORY_REQUEST_TIMEOUT_MS,
  MAX_DIRECTORY_REQUESTS_PER_ORGANIZATION,
} from './limits.ts'

const READERS = '/Channel/Readers'

export interface DirectorySyncDeps {
  readonly channel: string
  readonly chain: ConfigChain
  /** The advertised address of this node. */
  readonly address: Address
  readonly directory: NetworkDirectory
  readonly isLocal: (node: string) => boolean
  readonly environment: Environment
  readonly provider: IdentityProvider
  /** Called when a peer that the directory does not have states its address. */
  readonly onUnlistedPeer?: ((mspId: string, name: string, address: Address) => void) | undefined
}

interface Contact {
  /** The monotonic time of the next request. */
  dueAt: number
  failures: number
  isInFlight: boolean
}

/**
 * Keeps a node and the other nodes of a channel in touch when the ledger alone cannot. Each regularly tells the others where it is, so
 * a node that was down finds those that moved. It asks them for newer config blocks, so it also finds those that were added.
 *
 * A node can announce only its own address, and only if the directory already has the node.
 */
export class DirectorySync {
  private readonly history: ConfigHistory
  private readonly contacts = new Map<DirectoryNode, Contact>()
  private readonly stopped = new AbortController()
  private unsubscribe: (() => void) | undefined
  private wakeUp = new AbortController()
  private loop: Promise<void> | undefined

  constructor(private readonly deps: DirectorySyncDeps) {
    this.history = new ConfigHistory(deps.chain)
  }

  start(): void {
    const { channel, directory, environment } = this.deps
    environment.transport.onRequest(DIRECTORY, channel, (from, request) => this.answer(from, request))
    this.unsubscribe = directory.onChange((changed) => {
      // Another node may have refused this one under the previous config.
      if (changed === channel) this.contactSoon(({ failures }) => failures > 0)
    })
    this.loop = this.run()
  }

  async stop(): Promise<void> {
    this.stopped.abort()
    this.wakeUp.abort()
    this.unsubscribe?.()
    this.deps.environment.transport.withdraw(DIRECTORY, this.deps.channel)
    await this.loop
  }

  private async answer(from: RemoteNode, bytes: Uint8Array): Promise<Uint8Array> {
    const { channel, chain, directory, environment } = this.deps
    const config = directory.config(channel) ?? chain.config()
    const reader = memberOf(config, from.identity, 'reader', environment.clock.now())
    if (config.policies.policy(READERS)?.evaluate([reader]) !== true)
      throw new OrderError('ORDER_FORBIDDEN', `the reader (${reader.mspId}) does not satisfy ${READERS}`, { policy: READERS })
    const { sequence, address } = DirectoryRequest.decode(bytes)
    const node = this.others().find(({ name }) => name === from.name)
    if (node !== undefined) {
      if (isAddress(address)) directory.announce(node.name, channel, { ...address! })
      // It is back, and may have moved.
      const contact = this.contacts.get(node)
      if (contact !== undefined && contact.failures > 1) {
        contact.failures = 1
        this.contactSoon((each) => each === contact)
      }
    } else if (isAddress(address) && mayHaveRole(config.membership, reader, 'peer'))
      this.deps.onUnlistedPeer?.(reader.mspId, from.name, { ...address! })
    const block = await this.history.find(Number(sequence) + 1)
    return block?.encode() ?? new Uint8Array(0)
  }

  private async run(): Promise<void> {
    const { clock } = this.deps.environment
    const requests = new Set<Promise<void>>()
    while (!this.stopped.signal.aborted) {
      this.wakeUp = new AbortController()
      this.updateContacts()
      const now = clock.monotonic()
      let next = now + DIRECTORY_REFRESH_MS
      // The limit is for each organization, so that one with many dead nodes does not delay contact with the others.
      for (const contacts of Map.groupBy(this.contacts, ([{ mspId }]) => mspId).values()) {
        const idle = contacts.filter(([, { isInFlight }]) => !isInFlight).sort(([, a], [, b]) => a.dueAt - b.dueAt)
        const room = MAX_DIRECTORY_REQUESTS_PER_ORGANIZATION - (contacts.length - idle.length)
        for (const [node, contact] of idle.slice(0, Math.max(0, room))) {
          if (contact.dueAt > now) next = Math.min(next, contact.dueAt)
          else {
            const request = this.contact(node, contact).finally(() => requests.delete(request))
            requests.add(request)
          }
        }
      }
      await sleep(clock, next - now, this.wakeUp.signal)
    }
    await Promise.all(requests)
  }

  private async contact(node: DirectoryNode, contact: Contact): Promise<void> {
    const { channel, address, environment } = this.deps
    const { clock, random, logger, transport } = environment
    const interval = Math.max(DIRECTORY_REFRESH_MS, this.contacts.size * DIRECTORY_REFRESH_PER_NODE_MS)
    const pull = (signal: AbortSignal) => pullConfigs({ ...this.deps, transport }, { to: node.name, channel }, signal, address)
    contact.isInFlight = true
    // If the contact becomes due again during the request, that earlier time stays.
    contact.dueAt = Number.POSITIVE_INFINITY
    let delay = interval
    try {
      await withTimeout(clock, DIRECTORY_REQUEST_TIMEOUT_MS, pull, { signal: this.stopped.signal })
      contact.failures = 0
    } catch (err) {
      delay = backoffDelay(contact.failures++, DIRECTORY_INITIAL_BACKOFF_MS, interval)
      logger.debug({ err, channel, to: node.name }, 'failed to exchange addresses with node')
    }
    contact.isInFlight = false
    contact.dueAt = Math.min(contact.dueAt, clock.monotonic() + withJitter(delay, random))
    this.wakeUp.abort()
  }

  private updateContacts(): void {
    const others = new Set(this.others())
    for (const node of this.contacts.keys()) if (!others.has(node)) this.contacts.delete(node)
    for (const node of others) if (!this.contacts.has(node)) this.contacts.set(node, { dueAt: 0, failures: 0, isInFlight: false })
  }

  private contactSoon(isChosen: (contact: Contact) => boolean): void {
    for (const contact of this.contacts.values()) if (isChosen(contact)) contact.dueAt = 0
    this.wakeUp.abort()
  }

  private others(): readonly DirectoryNode[] {
    const { directory, channel, isLocal } = this.deps
    return [...directory.orderers(channel), ...directory.peers(channel)].filter(({ name }) => !isLocal(name))
  }
}

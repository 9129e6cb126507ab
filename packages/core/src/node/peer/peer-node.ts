import type { Dissemination } from '@heddle/api/dissemination'
import type { Signer } from '@heddle/api/identity'
import { type Retrier, RetrierToken } from '@heddle/api/internal/concurrency/retrier'
import { LIFECYCLE_NAMESPACE } from '@heddle/api/internal/model/namespace'
import { coreToken, PortTokens } from '@heddle/api/internal/ports/tokens'
import type { ProposalResponse } from '@heddle/api/model'
import type { Clock, Environment } from '@heddle/api/utilities'
import { type Endorser, EndorserToken } from '../../endorse/endorser.ts'
import type { EndorserChannel, RunningDefinition } from '../../endorse/endorser-channel.ts'
import { RunningDefinitions } from '../../endorse/running-definitions.ts'
import { inject, injectable } from '../../injection.ts'
import { approvedDefinitions } from '../../lifecycle/packages/package-references.ts'
import type { EndorserEndpoint } from '../directory.ts'
import { notRunning } from '../errors.ts'
import { type PeerState, type PublicEndpoint, signedPeerState } from '../peer-state.ts'
import type { PeerChannel } from './peer-channel.ts'

interface CachedState {
  readonly endpoint: PublicEndpoint | undefined
  readonly identity: Uint8Array
  readonly definitions: readonly RunningDefinition[]
  /** How many packages the peer had when it read them. */
  readonly packages: number | undefined
  /** Saves most reads after a block that has changed no definition. */
  readonly known: RunningDefinitions
  readonly state: PeerState
}

/** Every peer runs `_lifecycle` and reports it, as in Fabric. */
const LIFECYCLE_CHAINCODE = { name: LIFECYCLE_NAMESPACE, version: '1' }

/** The joined channels by name. The peer maintains the map, and its endorser reads it. */
export const EndorserChannelsToken = coreToken<Map<string, EndorserChannel>>('EndorserChannels')
export const PeerNodeToken = coreToken<PeerNode>('PeerNode')

/** A peer from one start to the next stop: its endorser, its block dissemination and its channels. */
@injectable()
export class PeerNode {
  readonly mspId: string
  private readonly joined = new Map<string, PeerChannel>()
  private readonly endpoints = new Map<string, EndorserEndpoint>()
  private readonly clock: Clock
  private readonly states = new Map<string, CachedState>()
  /** The dissemination joins in flight. */
  private readonly joining = new Set<Promise<void>>()
  private running = false
  private isStopped = false
  private started = 0
  /** The endpoint at which the peer serves clients, once it is announced. */
  publicEndpoint: PublicEndpoint | undefined

  constructor(
    @inject(PortTokens.NodeName) readonly name: string,
    @inject(PortTokens.Signer) private readonly signer: Signer,
    @inject(PortTokens.Environment) { clock }: Pick<Environment, 'clock'>,
    @inject(EndorserToken) private readonly endorser: Endorser,
    @inject(PortTokens.Dissemination) private readonly dissemination: Dissemination,
    @inject(EndorserChannelsToken) private readonly views: Map<string, EndorserChannel>,
    @inject(RetrierToken) private readonly retrier: Pick<Retrier, 'isOutage'>,
  ) {
    this.mspId = signer.mspId
    this.clock = clock
  }

  /** The serialized identity, which changes when the certificate is renewed. */
  get identity(): Uint8Array {
    return this.signer.identity
  }

  /** Whether the peer serves clients. */
  get alive(): boolean {
    return this.running
  }

  async start(): Promise<void> {
    await this.dissemination.start()
    this.started = this.clock.now()
    // A stop during the start missed what the plugin opened afterwards.
    if (this.isStopped) await this.dissemination.stop()
  }

  /**
   * Starts accepting client requests. All channels must be joined first: otherwise a cross-channel query would find no
   * such channel, and that result would be endorsed.
   */
  serve(): void {
    this.running = !this.isStopped
  }

  /** Serves a channel and starts receiving its blocks. The caller closes the channel's stores after `stop`, or if this fails. */
  async join(channel: PeerChannel): Promise<void> {
    this.joined.set(channel.channel, channel)
    this.views.set(channel.channel, channel.forEndorser())
    try {
      if (!this.isStopped) await this.disseminate(channel)
      if (this.isStopped) throw notRunning('peer', this.name)
      channel.ordererHeights.poll()
    } catch (error) {
      this.joined.delete(channel.channel)
      this.views.delete(channel.channel)
      await channel.stop()
      throw error
    }
  }

  async stop(): Promise<void> {
    this.isStopped = true
    this.running = false
    try {
      const joining = [...this.joining]
      await this.dissemination.stop()
      if (joining.length > 0) {
        // A join in flight may have started a pull or opened a port after the first stop.
        await Promise.allSettled(joining)
        await this.dissemination.stop()
      }
    } finally {
      // This must run even if the plugin fails to stop, because the stores are closed next.
      await this.endorser.stop()
      await Promise.all([...this.joined.values()].map((channel) => channel.stop()))
      this.joined.clear()
      this.views.clear()
    }
  }

  channel(name: string): PeerChannel | undefined {
    return this.joined.get(name)
  }

  get channelNames(): readonly string[] {
    return [...this.joined.keys()]
  }

  /** Returns the dissemination plugin's status for a channel. */
  disseminationStatus(channel: string): Readonly<Record<string, unknown>> {
    try {
      return this.dissemination.status(channel)
    } catch (error) {
      // A failing plugin must not hide the rest of the peer's status.
      return { error: String(error) }
    }
  }

  /** Simulates and endorses a serialized protos.SignedProposal of a client. Throws EndorserError. */
  endorse(signedProposal: Uint8Array, call?: { readonly signal: AbortSignal }): Promise<ProposalResponse> {
    if (!this.running) return Promise.reject(notRunning('peer', this.name))
    return this.endorser.processProposal(signedProposal, { interest: true, call })
  }

  /** Returns the peer's signed state on a channel; undefined if it is not running or has not joined. */
  async state(channel: string): Promise<PeerState | undefined> {
    const state = await this.signedState(channel)
    const problem = this.joined.get(channel)?.problem() ?? ''
    const down = this.chaincodesDown(channel)
    if (state === undefined || (problem === '' && down.size === 0)) return state
    const chaincodes = state.chaincodes.map((each) => ({ ...each, isDown: down.has(each.name) }))
    return { ...state, chaincodes, problem: problem || undefined }
  }

  /** Returns why the chaincodes in the last signed state cannot run now, by name. */
  chaincodesDown(channel: string): ReadonlyMap<string, string> {
    const down = new Map<string, string>()
    for (const definition of this.states.get(channel)?.definitions ?? []) {
      const reason = this.views.get(channel)?.chaincode(definition)?.notReadyReason
      if (reason !== undefined) down.set(definition.name, reason)
    }
    return down
  }

  private async signedState(channel: string): Promise<PeerState | undefined> {
    const view = this.views.get(channel)
    const height = this.joined.get(channel)?.committed
    if (!this.running || view === undefined || height === undefined) return undefined
    const { publicEndpoint: endpoint, identity } = this
    const cached = this.states.get(channel)
    // Definitions and approvals change only with blocks, but code can be installed at any time. That may also reveal which package an
    // approval names, if the peer has only its hash.
    const packages = view.packageIds?.().length
    const isCurrent = cached?.state.height === height && cached.packages === packages
    const known = cached?.known ?? new RunningDefinitions(channel, this.mspId)
    const definitions = isCurrent ? cached.definitions : await approvedDefinitions(view, this.mspId, known)
    const own = definitions.filter((definition) => view.chaincode(definition) !== undefined)
    const running = own.map(({ name, version, sequence }) => ({ name, version, sequence }))
    const facts = { height, chaincodes: [LIFECYCLE_CHAINCODE, ...running] }
    const isSame = isCurrent && cached.state.chaincodes.length === facts.chaincodes.length
    if (isSame && cached.endpoint === endpoint && cached.identity === identity) return cached.state
    const times = { started: this.started, now: this.clock.now() }
    const state = await signedPeerState({ ...facts, channel, endpoint }, this.signer, times)
    this.states.set(channel, { endpoint, identity, definitions, packages, known, state })
    return state
  }

  /** Returns the endpoint through which gateways in this process request endorsements. */
  endorserEndpoint(channel: string): EndorserEndpoint {
    let endpoint = this.endpoints.get(channel)
    if (endpoint === undefined) {
      endpoint = this.newEndpoint(channel)
      this.endpoints.set(channel, endpoint)
    }
    return endpoint
  }

  private async disseminate(channel: PeerChannel): Promise<void> {
    const joining = this.dissemination.join(channel.host)
    this.joining.add(joining)
    try {
      await joining
    } finally {
      this.joining.delete(joining)
    }
  }

  private newEndpoint(channel: string): EndorserEndpoint {
    const peer = this
    return {
      node: peer.name,
      mspId: peer.mspId,
      get identity() {
        return peer.identity
      },
      get alive() {
        return peer.running && peer.joined.get(channel)?.running === true
      },
      get isUnresponsive() {
        return peer.retrier.isOutage
      },
      get height() {
        return peer.joined.get(channel)?.committed
      },
      isHeightLive: true,
      get isFarBehind() {
        return peer.joined.get(channel)?.catchUpTarget !== undefined
      },
      endorse: (proposal, evaluate, height, onUnresponsive, traceparent) => {
        if (!peer.running) return Promise.reject(notRunning('peer', peer.name))
        if (peer.retrier.isOutage) onUnresponsive?.()
        const settling = peer.joined.get(channel)?.committer.settle(height)
        const options = { evaluate, interest: true, height, traceparent }
        if (settling !== undefined) return settling.then(() => peer.endorser.processProposal(proposal, options))
        try {
          return peer.endorser.processProposal(proposal, options)
        } catch (error) {
          // A wrapper may throw, but the gateway tries another peer only after a rejection.
          return Promise.reject(error)
        }
      },
      reach: async (height, signal) => {
        const joined = peer.joined.get(channel)
        await joined?.committer.reach(height, signal)
        await joined?.committer.settle(joined.committed + 1)
      },
      state: () => peer.state(channel),
    }
  }
}

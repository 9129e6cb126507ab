import { HeddleError } from '@heddle/api'
import { Deadlines, within } from '@heddle/api/internal/concurrency/deadlines'
import { MIN_COUNTED_ENDORSEMENT_BYTES } from '@heddle/api/internal/endorsement/limits'
import { ProposalResponse } from '@heddle/api/model'
import type { Transport } from '@heddle/api/transport'
import type { Clock } from '@heddle/api/utilities'
import { traceparentIn, withTraceparent } from '@heddle/client/internal/protocol/traceparent'
import { type ParsedProposal, parseProposal } from '@heddle/core'
import { EndorserError } from '@heddle/core/internal/endorse/errors'
import type { EndorserEndpoint } from '@heddle/core/internal/node/directory'
import { NodeError } from '@heddle/core/internal/node/errors'
import { isFarBehind } from '@heddle/core/internal/node/far-behind'
import { decodePeerState, encodePeerState, type PeerState } from '@heddle/core/internal/node/peer-state'
import type { NetworkDirectory } from '../directory/network-directory.ts'
import { MAX_PEER_STATE_BYTES, MAX_REPORT_BYTES, PEER_STATE_TIMEOUT_MS } from './limits.ts'
import { Reachability } from './reachability.ts'

const ENDORSE = 'endorse'

/** The request type, which is the first byte of a request. */
const RequestType = { ENDORSE: 0, EVALUATE: 1, REACH: 2, STATE: 3 } as const
const STATE_BOUND = { maxResponseBytes: MAX_REPORT_BYTES }

/** Added to ENDORSE or EVALUATE after NODE_BACKEND_DOWN: the caller has been warned, and waits for the backend to return. */
const WAIT_FOR_BACKEND = 0x80

/** The size of an encoded height, which starts every response. */
const HEIGHT_BYTES = 8

interface ServedEndorser {
  readonly name: string
  endorserEndpoint(channel: string): Pick<EndorserEndpoint, 'endorse' | 'reach' | 'state' | 'height' | 'isUnresponsive'>
}

/**
 * Serves a channel's endorse and evaluate requests from remote nodes. As for any client, authorization is based on the
 * proposal's signature. Each response starts with the peer's height, so that gateways can wait for lagging peers.
 */
export function serveEndorser(transport: Pick<Transport, 'onRequest'>, channel: string, node: ServedEndorser): void {
  transport.onRequest(ENDORSE, channel, async (_from, request, signal) => {
    const endpoint = node.endorserEndpoint(channel)
    const [first] = request
    const ask = first === undefined ? undefined : first & ~WAIT_FOR_BACKEND
    if (ask === RequestType.REACH) {
      if (request.length !== 1 + HEIGHT_BYTES) throw badRequest()
      await endpoint.reach(readHeight(request, 1), signal)
      return withHeight(endpoint.height, new Uint8Array(0))
    }
    if (ask === RequestType.STATE) {
      const state = await endpoint.state()
      return withHeight(endpoint.height, state === undefined ? new Uint8Array(0) : encodePeerState(state))
    }
    if (ask !== RequestType.ENDORSE && ask !== RequestType.EVALUATE) throw badRequest()
    if (request.length < 1 + HEIGHT_BYTES) throw badRequest()
    const proposal = parseProposal(request.subarray(1 + HEIGHT_BYTES))
    proposal.call = { signal }
    // The transport admitted the caller for this channel only.
    if (proposal.channelId !== channel) throw badRequest()
    if (endpoint.isUnresponsive === true && first === ask)
      throw new NodeError('NODE_BACKEND_DOWN', `peer ${node.name} is waiting for a backend`, { node: node.name })
    const evaluate = ask === RequestType.EVALUATE
    const response = await endpoint.endorse(proposal, evaluate, readHeight(request, 1), undefined, traceparentIn(proposal.bytes))
    return withHeight(endpoint.height, ProposalResponse.encode(response))
  })
}

export function withdrawEndorser(transport: Transport, channel: string): void {
  transport.withdraw(ENDORSE, channel)
}

/** The dependencies of {@link RemoteEndorser}. */
export interface RemoteEndorserDeps {
  readonly node: string
  readonly mspId: string
  readonly identity: Uint8Array
  readonly channel: string
  /** Returns the caller's transport while it is running. */
  readonly via: () => Transport
  readonly clock: Clock
  readonly directory: Pick<NetworkDirectory, 'config' | 'onChange'>
}

/** The endorser endpoint of a peer in another process. */
export class RemoteEndorser implements EndorserEndpoint {
  readonly node: string
  readonly mspId: string
  readonly identity: Uint8Array
  readonly mspDefinition: Uint8Array
  readonly isHeightLive = false
  private readonly deps: RemoteEndorserDeps
  private readonly reachability: Reachability
  private readonly stateDeadlines: Deadlines
  private lastHeight: number | undefined
  private isStateOverdue = false

  constructor(deps: RemoteEndorserDeps) {
    this.deps = deps
    this.node = deps.node
    this.mspId = deps.mspId
    this.identity = deps.identity
    this.mspDefinition = mspDefinitionOf(deps)
    this.reachability = new Reachability(deps.clock)
    this.stateDeadlines = new Deadlines(deps.clock, PEER_STATE_TIMEOUT_MS)
  }

  get alive(): boolean {
    return this.reachability.alive
  }

  get isUnresponsive(): boolean {
    return this.reachability.isUnresponsive
  }

  /** The height from the peer's responses so far. */
  get height(): number | undefined {
    return this.lastHeight
  }

  /** Whether connections still authenticate the peer under `mspDefinition`. */
  get isMspUnchanged(): boolean {
    return Buffer.compare(this.mspDefinition, mspDefinitionOf(this.deps)) === 0
  }

  endorse(
    proposal: ParsedProposal,
    evaluate: boolean,
    height: number,
    onUnresponsive?: () => void,
    traceparent?: string,
  ): Promise<ProposalResponse> {
    const send = (signal?: AbortSignal) =>
      this.send(withTraceparent(proposal.bytes, traceparent), evaluate, height, signal, onUnresponsive)
    // A signal costs more than a small proposal holds.
    const canceled = proposal.proposalBytes.length < MIN_COUNTED_ENDORSEMENT_BYTES ? undefined : proposal.call?.signal
    if (!proposal.hasTransient) return send(canceled)
    return this.whileMspUnchanged((changed) => send(canceled ? AbortSignal.any([changed, canceled]) : changed))
  }

  /** Cancels a call when the MSP changes. An impostor could otherwise stall the connection until a config admits its certificate. */
  private async whileMspUnchanged<T>(call: (signal: AbortSignal) => Promise<T>): Promise<T> {
    const changed = new AbortController()
    const check = (): void => {
      if (!this.isMspUnchanged) changed.abort()
    }
    const unsubscribe = this.deps.directory.onChange(check)
    try {
      check()
      changed.signal.throwIfAborted()
      return await call(changed.signal)
    } catch (cause) {
      if (!changed.signal.aborted) throw cause
      throw new NodeError('NODE_STOPPED', `the MSP of peer ${this.node} changed during the call`, { node: this.node }, { cause })
    } finally {
      unsubscribe()
    }
  }

  private async send(
    bytes: Uint8Array,
    evaluate: boolean,
    height: number,
    signal: AbortSignal | undefined,
    onUnresponsive: (() => void) | undefined,
  ): Promise<ProposalResponse> {
    const request = Buffer.allocUnsafe(1 + HEIGHT_BYTES + bytes.length)
    request[0] = evaluate ? RequestType.EVALUATE : RequestType.ENDORSE
    request.writeBigUInt64BE(BigInt(height), 1)
    request.set(bytes, 1 + HEIGHT_BYTES)
    try {
      return ProposalResponse.decode(await this.ask(request, signal, onUnresponsive))
    } catch (error) {
      if (!(error instanceof HeddleError) || error.code !== 'NODE_BACKEND_DOWN') throw error
    }
    // The caller tries other peers, but may find that it cannot do without this one.
    this.reachability.markUnresponsive()
    onUnresponsive?.()
    const waiting = Buffer.concat([Uint8Array.of(request[0] | WAIT_FOR_BACKEND), request.subarray(1)])
    return ProposalResponse.decode(await this.ask(waiting, signal, onUnresponsive))
  }

  async reach(height: number, signal?: AbortSignal): Promise<void> {
    const request = Buffer.allocUnsafe(1 + HEIGHT_BYTES)
    request[0] = RequestType.REACH
    request.writeBigUInt64BE(BigInt(height), 1)
    // A peer that is down will never reach the height, so the caller continues without it.
    await this.ask(request, signal).catch(() => {})
  }

  /** A peer that withholds its response delays only the calls that are waiting when it becomes overdue. */
  async state(): Promise<PeerState | undefined> {
    if (this.isStateOverdue) return undefined
    const asked = this.ask(Uint8Array.of(RequestType.STATE))
    const overdue = (): NodeError => {
      const settled = (): void => {
        this.isStateOverdue = false
      }
      this.isStateOverdue = true
      asked.then(settled, settled)
      return new NodeError('NODE_STOPPED', `peer ${this.node} did not report its state`, { node: this.node })
    }
    try {
      const answer = await within(this.stateDeadlines, undefined, () => asked, overdue)
      return peerStateIn(answer)
    } catch (error) {
      // A peer that is unreachable or sends a malformed state is omitted from discovery.
      if (error instanceof HeddleError) return undefined
      throw error
    }
  }

  private async ask(request: Uint8Array, signal?: AbortSignal, onUnresponsive?: () => void): Promise<Uint8Array> {
    const { node, channel, via } = this.deps
    const notifyUnresponsive = (): void => {
      this.reachability.markUnresponsive()
      onUnresponsive?.()
    }
    const route = { to: node, service: ENDORSE, channel, ...(request[0] === RequestType.STATE && STATE_BOUND) }
    let answer: Uint8Array
    try {
      const ask = () => this.reachability.track(via().request(route, request, signal, notifyUnresponsive))
      // Retry once on a new connection. A live peer responds immediately, and one that is down refuses just as quickly.
      answer = await ask().catch((error) => (wasClosed(error) ? ask() : Promise.reject(error)))
    } catch (cause) {
      if (!(cause instanceof HeddleError) || !CONNECTION_ERRORS.has(cause.code)) throw cause
      // Endorsing has no side effects, so it is always safe to fail over to another peer.
      throw new NodeError('NODE_STOPPED', `peer ${node} did not respond: ${cause.message}`, { node, code: cause.code }, { cause })
    }
    if (answer.length < HEIGHT_BYTES)
      throw new NodeError('NODE_STOPPED', `${node} sent a malformed response`, { node, bytes: answer.length })
    const height = readHeight(answer, 0)
    // Responses can arrive out of order, so keep the maximum. A much lower height means that the peer lost its ledger.
    this.lastHeight = isFarBehind(height, this.lastHeight ?? 0) ? height : Math.max(this.lastHeight ?? 0, height)
    return answer.subarray(HEIGHT_BYTES)
  }
}

/**
 * Asks a peer for its state once. Undefined if it has none.
 *
 * @throws TransportError; DecodeError
 */
export async function askPeerState(
  transport: Transport,
  route: { readonly to: string; readonly channel: string },
  signal: AbortSignal,
): Promise<PeerState | undefined> {
  const answer = await transport.request({ ...route, service: ENDORSE, ...STATE_BOUND }, Uint8Array.of(RequestType.STATE), signal)
  return peerStateIn(answer.subarray(HEIGHT_BYTES))
}

function mspDefinitionOf({ directory, channel, mspId }: RemoteEndorserDeps): Uint8Array {
  return directory.config(channel)?.mspDefinitions.get(mspId) ?? new Uint8Array(0)
}

function peerStateIn(body: Uint8Array): PeerState | undefined {
  return body.length === 0 || body.length > MAX_PEER_STATE_BYTES ? undefined : decodePeerState(body)
}

/** Returns whether the connection closed during the request for a reason other than missed heartbeats. */
function wasClosed(error: unknown): boolean {
  return error instanceof HeddleError && error.code === 'TRANSPORT_CLOSED' && error.data.reason !== 'SILENT'
}

/** The error codes for a failure of the connection rather than of the endorsement. */
const CONNECTION_ERRORS: ReadonlySet<string> = new Set([
  'TRANSPORT_CLOSED',
  'TRANSPORT_REFUSED',
  'TRANSPORT_PEER_REFUSED',
  'TRANSPORT_PROTOCOL',
  'TRANSPORT_HANDLER_FAILED',
])

function withHeight(height: number | undefined, body: Uint8Array): Uint8Array {
  const answer = Buffer.allocUnsafe(HEIGHT_BYTES + body.length)
  answer.writeBigUInt64BE(BigInt(height ?? 0))
  answer.set(body, HEIGHT_BYTES)
  return answer
}

function readHeight(bytes: Uint8Array, at: number): number {
  return Number(Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength).readBigUInt64BE(at))
}

function badRequest(): EndorserError {
  return new EndorserError('ENDORSER_BAD_PROPOSAL', 'malformed endorser request', {})
}

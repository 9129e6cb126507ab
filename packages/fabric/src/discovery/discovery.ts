import { setImmediate as nextTurn, setTimeout as sleep } from 'node:timers/promises'
import {
  type ChaincodeInterest,
  type DiscoveredPeer,
  type DiscoveredPeers,
  type DiscoveryQuery,
  DiscoveryRequest,
  DiscoveryResult,
  FabricMSPConfig,
  GossipEnvelope,
  requestDecodeLimits,
  SignedDiscoveryRequest,
  sha256,
} from '@heddle/api/model'
import { FairPool, messageOf, type Tenant } from '@heddle/api/utilities'
import { Status } from '@heddle/client/protocol'
import { HeddleError } from '@heddle/sdk'
import type { PeerApi } from '@heddle/sdk/host'
import type { Call, Methods } from '../grpc/method.ts'
import { GrpcStatus } from '../grpc/status.ts'
import { decoding, invalid } from '../services/decoding.ts'
import { lengthDelimited } from '../services/length-delimited.ts'
import {
  DISCOVERY_CONCURRENCY,
  MAX_DISCOVERY_CALLS,
  MAX_DISCOVERY_ELEMENTS,
  MAX_DISCOVERY_INTERESTS,
  MAX_DISCOVERY_PAUSE_MS,
  MAX_DISCOVERY_QUERIES,
  MAX_DISCOVERY_RESPONSE_BYTES,
} from '../services/limits.ts'

export interface DiscoveryOptions {
  /** Whether a request must carry the hash of the client's TLS certificate, which prevents replay on another connection. */
  readonly bindTls: boolean
  /** Returns the orderers' client endpoints by MSP ID. They take precedence over those in the channel config. */
  readonly orderers?: () => ReadonlyMap<string, ServedOrderers>
}

/** The ordering nodes of an organization. */
export interface ServedOrderers {
  /** The `host:port` of each node. */
  readonly addresses: readonly string[]
  /** The CA certificates of their TLS certificates, in PEM. */
  readonly tlsAuthorities: readonly string[]
}

type Result = Parameters<typeof DiscoveryResult.encode>[0]

/** An error may quote the request. */
const MAX_FAILURE_CHARS = 2000
const DECODE_LIMITS = { ...requestDecodeLimits, maxElements: MAX_DISCOVERY_ELEMENTS }
const DENIED = failure('access denied')
const UNKNOWN_QUERY = failure('unknown or missing request type')

/**
 * Returns the discovery.Discovery service of one peer, which reports channel members, channel configs and endorsement
 * plans (Fabric: discovery/service.go). A malformed request fails the call. Otherwise, each query succeeds or fails on
 * its own.
 */
export function discoveryService(peer: PeerApi, options: DiscoveryOptions): Methods {
  const service = new DiscoveryService(peer, options)
  return {
    '/discovery.Discovery/Discover': {
      kind: 'unary',
      concurrency: DISCOVERY_CONCURRENCY,
      handle: (request, call) => service.discover(request, call),
    },
  }
}

class DiscoveryService {
  private readonly peer: PeerApi
  private readonly options: DiscoveryOptions
  /** One piece of work runs at a time, because clients choose how costly it is. */
  private readonly turns = new FairPool(1)

  constructor(peer: PeerApi, options: DiscoveryOptions) {
    this.peer = peer
    this.options = options
  }

  async discover(bytes: Uint8Array, call: Call): Promise<Uint8Array> {
    const { payload, signature } = decoding('SignedRequest', () => SignedDiscoveryRequest.decode(bytes))
    const { authentication, queries } = parsing(() => DiscoveryRequest.decode(payload, DECODE_LIMITS))
    // Fabric's handler returns plain errors here, which gRPC reports as UNKNOWN.
    if (authentication === undefined) throw requestError('access denied, no authentication info in request')
    const { clientIdentity: identity, clientTlsCertHash } = authentication
    if (identity.length === 0) throw requestError("access denied, client identity wasn't supplied")
    if (this.options.bindTls) checkBinding(call, clientTlsCertHash)
    checkCount(call, 'the request', queries.length, 'queries', MAX_DISCOVERY_QUERIES)
    const interests = queries.reduce((sum, { ccQuery }) => sum + (ccQuery?.interests.length ?? 0), 0)
    const signed = { identity, data: payload, signature }
    for (const { peerQuery, ccQuery } of queries)
      checkCalls(call, ccQuery?.interests ?? (peerQuery?.filter ? [peerQuery.filter] : []))
    checkCount(call, 'the request', interests, 'chaincode interests', MAX_DISCOVERY_INTERESTS)
    const clients = new Map<string, Tenant | undefined>()
    const response = new ResponseBuilder(call)
    for (const query of queries) {
      if (!clients.has(query.channel)) clients.set(query.channel, await this.authorize(query.channel, signed))
      const client = clients.get(query.channel)
      if (client !== undefined) call.identify(client)
      const result = client === undefined ? DENIED : await this.answer(query, client, call, response)
      response.add(lengthDelimited(1, result))
    }
    return response.join()
  }

  /** Returns the client if it is authorized. The reason for a denial is not disclosed, nor is whether the channel exists. */
  private async authorize(
    channel: string,
    signed: { readonly identity: Uint8Array; readonly data: Uint8Array; readonly signature: Uint8Array },
  ): Promise<Tenant | undefined> {
    try {
      return await this.peer.discovery.authorize(channel, signed)
    } catch (error) {
      if (error instanceof HeddleError) return undefined
      throw error
    }
  }

  /** Returns a serialized discovery.QueryResult. */
  private async answer(query: DiscoveryQuery, client: Tenant, call: Call, response: ResponseBuilder): Promise<Uint8Array> {
    const { channel, configQuery, peerQuery, ccQuery, localPeers } = query
    const inTurn: InTurn = (work) => this.inTurn(client, call, work)
    try {
      if (channel === '') return localPeers === undefined ? UNKNOWN_QUERY : await inTurn(() => this.members('', undefined))
      if (configQuery !== undefined) return await inTurn(() => this.config(channel))
      if (peerQuery !== undefined) return await inTurn(() => this.members(channel, peerQuery.filter))
      if (ccQuery !== undefined) return await this.endorsers(channel, ccQuery.interests, inTurn, response.rest())
      return UNKNOWN_QUERY
    } catch (error) {
      if (error instanceof HeddleError || error instanceof DescriptorFailure) return failure(messageOf(error))
      throw error
    }
  }

  /** Produces and encodes a result in the client's turn. The next turn waits, so that discovery takes at most half of the event loop. */
  private async inTurn(client: Tenant, call: Call, work: () => Promise<Result>): Promise<Uint8Array> {
    const turn = await this.turns.acquire(client, 1, call.signal)
    const before = performance.eventLoopUtilization()
    try {
      return DiscoveryResult.encode(await work())
    } finally {
      const busyMs = Math.min(performance.eventLoopUtilization(before).active, MAX_DISCOVERY_PAUSE_MS)
      void (busyMs < 1 ? nextTurn() : sleep(busyMs)).then(() => turn.release())
    }
  }

  /** Returns the channel's MSPs and orderers. The TLS CAs that nodes have announced are added to those in the channel config. */
  private async config(channel: string): Promise<Result> {
    const { discovery } = this.peer
    const served = this.options.orderers?.() ?? new Map<string, ServedOrderers>()
    const peers = Map.groupBy(await discovery.peers(channel), ({ identity }) => identity.mspId)
    const msps = new Map<string, Parameters<typeof FabricMSPConfig.encode>[0]>()
    const orderers = new Map<string, { endpoint: { host: string; port: number }[] }>()
    for (const { mspId, msp, orderers: configured } of discovery.config(channel)) {
      const decoded = FabricMSPConfig.decode(msp)
      const announced = (peers.get(mspId) ?? []).map(({ state }) => state.tlsAuthority)
      const authorities = [...announced, ...(served.get(mspId)?.tlsAuthorities ?? [])]
      msps.set(mspId, { ...decoded, tlsRootCerts: withAuthorities(decoded.tlsRootCerts, authorities) })
      if (configured === undefined) continue
      orderers.set(mspId, { endpoint: (served.get(mspId)?.addresses ?? configured).flatMap(endpointOf) })
    }
    return { configResult: { msps, orderers } }
  }

  private async members(channel: string, filter: ChaincodeInterest | undefined): Promise<Result> {
    const found = await this.peer.discovery.peers(channel, filter)
    const byOrganization = Map.groupBy(found, ({ identity }) => identity.mspId)
    // Fabric includes channel state only in responses to channel-scoped queries.
    const peersByOrg = new Map([...byOrganization].map(([mspId, peers]) => [mspId, peersOf(peers, channel !== '')]))
    return { members: { peersByOrg } }
  }

  private async endorsers(
    channel: string,
    interests: readonly ChaincodeInterest[],
    inTurn: InTurn,
    parts: ResponseBuilder,
  ): Promise<Uint8Array> {
    if (interests.length === 0) return failure('chaincode query must have at least one chaincode interest')
    for (const { chaincodes } of interests) {
      if (chaincodes.length === 0) return failure('chaincode interest must contain at least one chaincode')
      if (chaincodes.some(({ name }) => name === '')) return failure('chaincode name in interest cannot be empty')
    }
    for (const interest of interests) {
      const result = await inTurn(async () => {
        const { chaincode, groups, layouts } = await this.descriptor(channel, interest)
        // A peer appears in every group that it belongs to, so the size is checked before it is encoded.
        parts.checkRoom([...groups.values()].flat().reduce((sum, peer) => sum + sizeOf(peer), 0))
        const endorsersByGroups = new Map([...groups].map(([group, peers]) => [group, peersOf(peers, true)]))
        return {
          ccQueryRes: {
            content: [{ chaincode, endorsersByGroups, layouts: layouts.map((quantitiesByGroup) => ({ quantitiesByGroup })) }],
          },
        }
      })
      parts.add(result)
    }
    return parts.join()
  }

  private async descriptor(channel: string, interest: ChaincodeInterest) {
    try {
      return await this.peer.discovery.endorsers(channel, interest)
    } catch (error) {
      if (!(error instanceof HeddleError)) throw error
      const names = interest.chaincodes.map(({ name }) => name.slice(0, 100)).join(', ')
      throw new DescriptorFailure(`failed constructing descriptor for ${names}: ${messageOf(error)}`)
    }
  }
}

class DescriptorFailure extends Error {}

type InTurn = (work: () => Promise<Result>) => Promise<Uint8Array>

/** The encoded parts of a response, within a size limit. Protobuf merges messages that are concatenated. */
class ResponseBuilder {
  private readonly call: Call
  private readonly parts: Uint8Array[] = []
  private bytes: number

  constructor(call: Call, bytes = 0) {
    this.call = call
    this.bytes = bytes
  }

  /** Returns an empty list that may grow to what this one leaves of the limit. */
  rest(): ResponseBuilder {
    return new ResponseBuilder(this.call, this.bytes)
  }

  checkRoom(bytes: number): void {
    checkCount(this.call, 'the response', this.bytes + bytes, 'bytes', MAX_DISCOVERY_RESPONSE_BYTES)
  }

  add(part: Uint8Array): void {
    this.checkRoom(part.length)
    this.bytes += part.length
    this.parts.push(part)
  }

  join(): Uint8Array {
    return Buffer.concat(this.parts)
  }
}

type KnownPeers = Awaited<ReturnType<PeerApi['discovery']['peers']>>

function sizeOf({ identity, state }: KnownPeers[number]): number {
  return identity.bytes.length + state.membershipInfo.length + state.stateInfo.length
}

function peersOf(peers: KnownPeers, withState: boolean): DiscoveredPeers {
  return {
    peers: peers.map(
      ({ identity, state }): DiscoveredPeer => ({
        identity: identity.bytes,
        membershipInfo: GossipEnvelope.decode(state.membershipInfo),
        stateInfo: withState ? GossipEnvelope.decode(state.stateInfo) : undefined,
      }),
    ),
  }
}

/**
 * Fabric's SDKs hash the DER certificate, and its `discover` command hashes the PEM file. Either binds the request to
 * the connection.
 */
function checkBinding({ clientCertificate }: Call, claimed: Uint8Array): void {
  if (clientCertificate === undefined) throw requestError("client didn't send a TLS certificate")
  const accepted = [clientCertificate, Buffer.from(pemOf(clientCertificate))]
  if (!accepted.some((bytes) => Buffer.compare(sha256(bytes), claimed) === 0))
    throw requestError("client claimed TLS hash doesn't match computed TLS hash from gRPC stream")
}

function pemOf(certificate: Uint8Array): string {
  const lines =
    Buffer.from(certificate)
      .toString('base64')
      .match(/.{1,64}/g) ?? []
  return `-----BEGIN CERTIFICATE-----\n${lines.join('\n')}\n-----END CERTIFICATE-----\n`
}

function checkCalls(call: Call, interests: readonly ChaincodeInterest[]): void {
  const calls = interests.reduce(
    (sum, { chaincodes }) =>
      sum +
      chaincodes.reduce((each, { keyPolicies, collectionNames }) => each + 1 + keyPolicies.length + collectionNames.length, 0),
    0,
  )
  checkCount(call, 'the query', calls, 'chaincode calls, collections and key policies', MAX_DISCOVERY_CALLS)
}

function checkCount(call: Call, subject: string, count: number, unit: string, limit: number): void {
  if (count <= limit) return
  call.countRefusal('discovery')
  throw invalid(`${subject} has ${count} ${unit}: the limit is ${limit}`)
}

function withAuthorities(known: readonly Uint8Array[], more: readonly string[]): Uint8Array[] {
  const all = new Map(known.map((pem) => [Buffer.from(pem).toString(), pem]))
  for (const pem of more) if (pem !== '') all.set(pem, new Uint8Array(Buffer.from(pem)))
  return [...all.values()]
}

/** Returns an empty list for a malformed address. */
function endpointOf(address: string): { host: string; port: number }[] {
  const at = address.lastIndexOf(':')
  const port = Number(address.slice(at + 1))
  if (at <= 0 || !Number.isInteger(port) || port < 1 || port > 65_535) return []
  return [{ host: address.slice(0, at).replace(/^\[(.*)\]$/, '$1'), port }]
}

function failure(content: string): Uint8Array {
  return DiscoveryResult.encode({ error: { content: content.slice(0, MAX_FAILURE_CHARS) } })
}

function requestError(message: string): GrpcStatus {
  return new GrpcStatus(Status.UNKNOWN, message)
}

function parsing<T>(decode: () => T): T {
  try {
    return decode()
  } catch (error) {
    if (error instanceof HeddleError) throw requestError(`failed parsing request: ${messageOf(error)}`)
    throw error
  }
}

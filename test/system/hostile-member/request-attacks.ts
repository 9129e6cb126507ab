// Requests of growing size to every entry point. A seed runs with a small heap, so a request without a budget ends its process.

import { request as httpRequest } from 'node:http'
import { request as httpsRequest } from 'node:https'
import { setTimeout as sleep } from 'node:timers/promises'
import {
  DiscoveryRequest,
  EndorseRequest,
  EvaluateRequest,
  HeaderType,
  MSPPrincipalClassification,
  SeekInfo,
  SerializedIdentity,
  SignedDiscoveryRequest,
  SignedProposal,
} from '@heddle/api/model'
import { field as bytesField } from '../../../bench/gateway/transaction-bytes.ts'
import { RawClient } from '../../../packages/transport-tcp/test/support/raw-client.fixture.ts'
import { type Arena, type Attack, ROLES } from './attacker.ts'
import { broadcast } from './config-updates.ts'
import { CHAINCODE, SHARED } from './consortium.ts'

export const KIB = 1024
export const MIB = 1024 * KIB
export const SIZES = [KIB, 32 * KIB, 384 * KIB, MIB]
/** Without a budget, the unread responses of one attack hold more than twice as much. */
export const MAX_HELD_BYTES = 256 * MIB
const UNREAD_CALLS = 70
const HELD_BACK_MS = 2000
/** The streams have 840 MiB together, of which the transport's budget admits 512. */
const WAITING_STREAMS = 28
const WAITING_STREAM_BYTES = 30 * MIB
const MAX_WAITING_STREAM_BYTES = 700 * MIB

const PEER_METHODS = [
  '/protos.Endorser/ProcessProposal',
  ...['Deliver', 'DeliverFiltered', 'DeliverWithPrivateData'].map((name) => `/protos.Deliver/${name}`),
  ...['Endorse', 'Submit', 'CommitStatus', 'Evaluate', 'ChaincodeEvents'].map((name) => `/gateway.Gateway/${name}`),
  ...['Generate', 'Cancel', 'QueryPendings'].map((name) => `/protos.Snapshot/${name}`),
  '/discovery.Discovery/Discover',
]
const ORDERER_METHODS = ['/orderer.AtomicBroadcast/Broadcast', '/orderer.AtomicBroadcast/Deliver']

/** Returns a protobuf message that repeats one empty field, or random bytes. */
export function noise({ rng }: Arena, bytes: number): Uint8Array {
  return rng.chance(0.3) ? rng.bytes(bytes) : Buffer.alloc(bytes, Buffer.of((rng.int(1, 4) << 3) | 2, 0))
}

const malformedRequests: Attack = async (arena) => {
  const { attacker, honest, rng } = arena
  const [buyer] = honest
  const key = await attacker.key(rng.pick(ROLES))
  for (const bytes of SIZES)
    for (const path of [...PEER_METHODS, ...ORDERER_METHODS]) {
      const node = PEER_METHODS.includes(path) ? buyer.peer.name : buyer.network.orderers[0]!.name
      const type = path.endsWith('Broadcast')
        ? rng.pick([HeaderType.CONFIG_UPDATE, HeaderType.CONFIG, HeaderType.ENDORSER_TRANSACTION])
        : HeaderType.DELIVER_SEEK_INFO
      const message = rng.chance(0.5) ? noise(arena, bytes) : await attacker.envelope(type, SHARED, noise(arena, bytes), key)
      await attacker.call(buyer, node, path, message)
      arena.count('gRPC request')
    }
}

/** The cost of these is a product of two sizes. */
const discoveryProducts: Attack = async (arena) => {
  const { attacker, honest, rng } = arena
  const [key, member] = [await attacker.key('client'), rng.pick(honest)]
  for (const bytes of SIZES) {
    const principal = SerializedIdentity.encode({ mspid: 'MalloryMSP', idBytes: Buffer.alloc(bytes / 2, 65) })
    const rules = Array.from({ length: Math.min(19_000, bytes / 16) }, () => ({ signedBy: 0 }))
    const policy = {
      rule: { nOutOf: { n: 1, rules } },
      identities: [{ principalClassification: MSPPrincipalClassification.IDENTITY, principal }],
    }
    // Thousands of ways to choose two rules, each of which is joined with all the rules.
    const groups = Array(rules.length >> 6).fill({ nOutOf: { n: 64, rules: rules.slice(0, 64) } })
    const parts = [...groups, { nOutOf: { n: 2, rules: rules.slice(0, 140) } }]
    const product = { ...policy, rule: { nOutOf: { n: parts.length, rules: parts } } }
    const interest = { chaincodes: [{ name: CHAINCODE }] }
    for (const queries of [
      ...[policy, product].map((each) => [
        { ccQuery: { interests: [{ chaincodes: [{ name: CHAINCODE, keyPolicies: [each] }] }] } },
      ]),
      [{ ccQuery: { interests: Array(Math.min(5000, bytes / 16)).fill(interest) } }],
      Array(Math.min(5000, bytes / 16)).fill(rng.pick([{ configQuery: {} }, { peerQuery: {} }])),
    ]) {
      const payload = DiscoveryRequest.encode({
        authentication: { clientIdentity: key.identity },
        queries: queries.map((query) => ({ channel: SHARED, ...query })),
      })
      const message = SignedDiscoveryRequest.encode({ payload, signature: await key.sign(payload) })
      await attacker.call(member, member.peer.name, '/discovery.Discovery/Discover', message)
      arena.count('discovery request')
    }
  }
}

function selectors(bytes: number): string[] {
  const count = Math.floor(bytes / 12)
  return [
    { [Array(count).fill('a').join('.')]: { $or: Array(count).fill({ b: 1 }) } },
    { a: { $regex: 'a{1000}'.repeat(count) } },
    { a: { $in: Array.from({ length: count }, (_, i) => i) } },
    { a: { $regex: '(' } },
  ].map((selector) => JSON.stringify({ selector }))
}

const expensiveQueries: Attack = async (arena) => {
  const { attacker, honest, rng } = arena
  const [key, member] = [await attacker.key('client'), rng.pick(honest)]
  for (const text of SIZES.flatMap(selectors)) {
    const proposal = await attacker.proposal(key, SHARED, CHAINCODE, 'query', text)
    const evaluate = EvaluateRequest.encode({ channelId: SHARED, proposedTransaction: SignedProposal.decode(proposal) })
    if (rng.chance(0.5)) await attacker.call(member, member.peer.name, '/protos.Endorser/ProcessProposal', proposal)
    else await attacker.call(member, member.peer.name, '/gateway.Gateway/Evaluate', evaluate)
    arena.count('rich query')
  }
}

function heldBytes(): number {
  for (let i = 0; i < 2; i++) globalThis.gc!()
  const { heapUsed, arrayBuffers } = process.memoryUsage()
  return heapUsed + arrayBuffers
}

/** Checks that an attack leaves a bounded amount of memory in use. */
export async function checkHeld(arena: Arena, what: string, maxBytes: number, attack: () => Promise<void>): Promise<void> {
  const before = heldBytes()
  await attack()
  const held = heldBytes() - before
  if (held > maxBytes) arena.violation('budget', `${what} hold ${Math.round(held / MIB)} MiB`)
}

/** Orders two large blocks, asks many times for the one that is no longer cached, and reads nothing. */
const unreadResponses: Attack = async (arena) => {
  const { attacker, honest } = arena
  const [buyer] = honest
  const key = await attacker.key('client')
  const orderBlock = async (): Promise<boolean> =>
    (await broadcast(arena, await attacker.envelope(HeaderType.MESSAGE, SHARED, Buffer.alloc(8 * MIB), key))).isOrdered
  if (!(await orderBlock())) return
  const number = buyer.peer.height(SHARED) - 1
  await orderBlock()
  const seek = SeekInfo.encode({ start: { specified: { number } }, stop: { specified: { number } } })
  const deliver = await attacker.envelope(HeaderType.DELIVER_SEEK_INFO, SHARED, seek, key)
  const query = await attacker.proposal(key, SHARED, 'qscc', 'GetBlockByNumber', SHARED, `${number}`)
  await leaveUnread(arena, buyer.peer.name, '/protos.Endorser/ProcessProposal', query)
  await leaveUnread(arena, buyer.peer.name, '/protos.Deliver/Deliver', deliver)
  await leaveUnread(arena, buyer.network.orderers[0]!.name, '/orderer.AtomicBroadcast/Deliver', deliver)
  arena.count('unread responses')
}

async function leaveUnread(arena: Arena, node: string, path: string, message: Uint8Array): Promise<void> {
  const { attacker, honest } = arena
  const before = heldBytes()
  let isHeldBack = false
  for (let i = 0; i < UNREAD_CALLS; i++) {
    const call = attacker.start(attacker.session(honest[0], node), path, message)
    // A node may hold calls back instead of refusing them.
    isHeldBack ||= await new Promise<boolean>((resolve) => {
      call.once('response', () => resolve(false)).once('close', () => resolve(false))
      setTimeout(resolve, HELD_BACK_MS, true)
    })
  }
  const held = heldBytes() - before
  if (held > MAX_HELD_BYTES)
    arena.violation('budget', `unread responses of ${path} hold ${Math.round(held / MIB)} MiB in ${node}`)
}

/** Handshakes and frames that no transport would send, and large streams that wait for a block that never comes. */
const transportRequests: Attack = async (arena) => {
  const { attacker, honest, rng } = arena
  const { user } = await attacker.key(rng.pick(ROLES))
  const [to, address] = rng.pick([...honest[0].nodes])
  const odd: unknown[] = [null, -1, 1e300, '', [], { toString: 0 }, { length: 1 }]
  for (const field of ['version', 'to', 'mspId', 'lane', 'maxMessageBytes', 'streamWindow', 'none']) {
    const raw = await RawClient.connect(address, { certificates: user.certificate, privateKey: user.privateKey })
    raw.hello(to, { mspId: user.mspId, [field]: rng.pick(odd) })
    if (await raw.handshakeSucceeded()) {
      raw.route('endorse', SHARED)
      for (let i = 0; i < 1000; i++) raw.send(rng.int(0, 16), rng.int(0, 8), rng.int(0, 4), rng.bytes(rng.pick([0, 2, 6, 64])))
    }
    raw.socket.end()
    await raw.end()
    arena.count('raw connection')
  }

  const transport = await attacker.transport(user, user.mspId)
  // Large blocks of earlier attacks would use up the attacker's share of unread blocks, and its next stream would never get one.
  const startBlock = honest[0].peer.height(SHARED) - 1
  const seek = SeekInfo.encode({
    start: { specified: { number: startBlock } },
    stop: { specified: { number: Number.MAX_SAFE_INTEGER } },
  })
  const request = Buffer.concat([seek, bytesField(15, new Uint8Array(WAITING_STREAM_BYTES))])
  const route = { to: honest.flatMap(({ network }) => network.orderers)[0]!.name, service: 'deliver', channel: SHARED }
  const before = heldBytes()
  for (let i = 0; i < WAITING_STREAMS; i++) {
    // The first block shows that the node has the whole request. The stream then stays open.
    const blocks = transport.stream(route, request, new AbortController().signal)[Symbol.asyncIterator]()
    await blocks.next().then(
      () => arena.count('waiting stream'),
      () => arena.count('waiting stream refused'),
    )
  }
  const held = heldBytes() - before
  if (held > MAX_WAITING_STREAM_BYTES)
    arena.violation('budget', `waiting streams hold ${Math.round(held / MIB)} MiB in ${route.to}`)
}

function post(url: string, body: Uint8Array | string): Promise<void> {
  const send = url.startsWith('https') ? httpsRequest : httpRequest
  const options = { method: 'POST', headers: { 'content-type': 'application/json' }, rejectUnauthorized: false, agent: false }
  return new Promise((resolve) => {
    send(url, options, (response) => response.resume().on('close', resolve))
      .on('error', () => resolve())
      .end(body)
  })
}

const httpRequests: Attack = async (arena) => {
  const { honest, rng } = arena
  const [{ peer, network }] = honest
  const rest = `${peer.status().services[0]!.details.url}/channels/${SHARED}/chaincodes/${CHAINCODE}`
  const { host, port } = network.authorities[0]!.address
  for (const bytes of SIZES.map((size) => size - 100)) {
    const bodies = [noise(arena, bytes), '['.repeat(bytes), JSON.stringify({ args: Array(bytes >> 2).fill('') })]
    await post(`${rest}/evaluate/query`, JSON.stringify({ args: [rng.pick(selectors(bytes / 2))] }))
    for (const body of bodies) {
      await post(`${rest}/${rng.pick(['evaluate', 'submit'])}/get`, body)
      await post(
        `https://${host}:${port}/api/v1/${rng.pick(['enroll', 'reenroll', 'register', 'revoke', 'gencrl', 'cainfo'])}`,
        body,
      )
      arena.count('HTTP request')
    }
  }
}

/** Has an honest gateway endorse updates of a hot key and reads of all keys, without end, and submits none of them. */
const hoardKeys: Attack = async (arena) => {
  const { attacker, honest, rng } = arena
  const [buyer] = honest
  const keys = [attacker.stolen, await attacker.key('client')]
  const session = attacker.session(buyer, buyer.peer.name)
  const isHolding = Promise.withResolvers<void>()
  const hoard = async (): Promise<void> => {
    while (!session.destroyed) {
      const signed = await attacker.proposal(rng.pick(keys), SHARED, CHAINCODE, rng.pick(['append', 'scan']), 'hot')
      const request = EndorseRequest.encode({ proposedTransaction: SignedProposal.decode(signed) })
      await attacker.start(session, '/gateway.Gateway/Endorse', request).toArray()
      isHolding.resolve()
      await sleep(100)
    }
  }
  const hoarding = Promise.allSettled(Array.from({ length: 12 }, hoard))
  await isHolding.promise
  // Calls that wait until their deadline are endorsed on one state, and only one of them commits.
  const contract = buyer.network
    .gateway('Buyer', { timeouts: { endorse: 30_000 } })
    .channel(SHARED)
    .contract(CHAINCODE)
  const calls = await Promise.allSettled(Array.from({ length: 4 }, () => contract.submit('append', 'hot')))
  const committed = calls.filter(({ status }) => status === 'fulfilled').length
  session.destroy()
  await hoarding
  if (committed <= 1) arena.violation('holds', `only ${committed} of ${calls.length} updates of a hot key committed`)
}

export const REQUEST_ATTACKS = {
  hoardKeys,
  malformedRequests,
  discoveryProducts,
  expensiveQueries,
  unreadResponses,
  transportRequests,
  httpRequests,
}

// Attacks on /heddle.Gateway/Session, which carries many calls on one stream and lets one proof of identity stand in for their signatures.

import { once } from 'node:events'
import type { ClientHttp2Session } from 'node:http2'
import { CommitStatusRequest, EvaluateRequest, SignedCommitStatusRequest, SignedProposal } from '@heddle/api/model'
import {
  IdentityProof,
  MAX_BATCH_BYTES,
  MAX_BATCH_RECORDS,
  PROVE_IDENTITY,
  proofMessage,
  RequestBatch,
} from '@heddle/client/protocol'
import { frame } from '../../../packages/fabric/src/grpc/frame-reader.ts'
import { MIN_COUNTED_BYTES } from '../../../packages/fabric/src/grpc/limits.ts'
import { mutate } from '../../../packages/sdk/test/fuzz/mutate.ts'
import { Seeded } from '../../../packages/sdk/test/fuzz/seeded.ts'
import { eventually } from '../support/halt.ts'
import { type Arena, type Attack, type Key, keyOf } from './attacker.ts'
import { checkSessionCommits } from './checks.ts'
import { CHAINCODE, PRIVATE, REQUEST_MEMORY_BYTES, SHARED } from './consortium.ts'
import { batchesOf, type RawCall, type RawRecord, RawSession } from './raw-session.ts'
import { checkHeld, KIB, MAX_HELD_BYTES, MIB, noise, SIZES } from './request-attacks.ts'

const EVALUATE = '/gateway.Gateway/Evaluate'
const COMMIT_STATUS = '/gateway.Gateway/CommitStatus'
const METHODS = [EVALUATE, COMMIT_STATUS, '/gateway.Gateway/Endorse', '/gateway.Gateway/Submit', PROVE_IDENTITY]
/** The peer refuses this call at once, without a slot, and quotes its path. */
const UNKNOWN: RawCall = { path: '/'.repeat(200) }
const NEVER_COMMITTED = 'f'.repeat(64)
const LARGE_RESPONSE_BYTES = 8 * MIB

function recordsOf(count: number, call?: RawCall, followUp?: RawCall): RawRecord[] {
  return Array.from({ length: count }, (_, id) => ({ id, call, followUp }))
}

/** Returns a connection to Buyer's peer, which is the target of all these attacks. */
function connection({ attacker, honest: [buyer] }: Arena): ClientHttp2Session {
  return attacker.session(buyer, buyer.peer.name)
}

/** Returns a connection on which the peer can send headers, but no data. */
function deafConnection({ attacker, honest: [buyer] }: Arena): ClientHttp2Session {
  return attacker.session(buyer, buyer.peer.name, { initialWindowSize: 0 })
}

function unsignedStatus(channelId: string, transactionId: string, identity?: Uint8Array): RawCall {
  const request = CommitStatusRequest.encode({ channelId, transactionId, identity })
  return { path: COMMIT_STATUS, request: SignedCommitStatusRequest.encode({ request }) }
}

/** Returns the ID of the honest transaction that followed the previous attack. */
async function newestTransaction({ honest: [{ network, peer }] }: Arena, channel: string): Promise<string> {
  const height = network.orderers[0]!.height(channel)!
  await eventually('liveness', "Buyer's peer does not commit an ordered block", (signal) => peer.reach(channel, height, signal))
  return (await peer.block(channel, height - 1))!.envelope(0).txId
}

async function proofOf(session: RawSession, key: Key, channel: string, identity = key.identity) {
  return { channel, identity, signature: await key.sign(proofMessage((await session.greeting)!.nonce, channel, identity)) }
}

function proving(proof: Awaited<ReturnType<typeof proofOf>>): RawCall {
  return { path: PROVE_IDENTITY, request: IdentityProof.encode(proof) }
}

/** Opens a session with a valid proof for the shared channel. */
async function provenSession(arena: Arena, key: Key, on = connection(arena)): Promise<RawSession> {
  const session = new RawSession(on)
  const answer = await session.call(proving(await proofOf(session, key, SHARED)))
  if (answer?.status !== 0) throw new Error(`a valid proof was refused: ${answer?.message}`)
  return session
}

/** Returns a query whose result has some size. */
async function query({ attacker }: Arena, key: Key, bytes: number) {
  const proposedTransaction = SignedProposal.decode(await attacker.proposal(key, SHARED, CHAINCODE, 'fill', `${bytes}`))
  const request = EvaluateRequest.encode({ channelId: SHARED, proposedTransaction, targetOrganizations: ['BuyerMSP'] })
  return { path: EVALUATE, request }
}

/** A bad record may fail only its call, and a bad batch only its session. */
const malformedSessions: Attack = async (arena) => {
  const { attacker, rng } = arena
  const key = await attacker.key('client')
  const shared = connection(arena)
  const bystander = await provenSession(arena, key, shared)
  const waiting = unsignedStatus(SHARED, NEVER_COMMITTED)
  const padded = { path: COMMIT_STATUS, request: new Uint8Array(MAX_BATCH_BYTES) }
  const forbidden = {
    'a truncated batch': frame(RequestBatch.encode({ records: recordsOf(1, waiting) }).subarray(0, -1)),
    'an oversized batch': batchesOf(recordsOf(1, padded)),
    'a batch with too many records': batchesOf(recordsOf(MAX_BATCH_RECORDS + 1), Number.POSITIVE_INFINITY),
    'a duplicate ID': batchesOf([...recordsOf(1, waiting), ...recordsOf(1, waiting)]),
    'a large follow-up': batchesOf(recordsOf(1, waiting, { ...padded, request: new Uint8Array(MIN_COUNTED_BYTES) })),
    // The next call is the one too many.
    'too many open calls': batchesOf(recordsOf((await bystander.greeting)!.maxCalls, waiting)),
  }
  for (const [what, bytes] of Object.entries(forbidden)) {
    const session = await provenSession(arena, key, shared)
    void session.write(bytes)
    if ((await session.call(UNKNOWN)) !== undefined) arena.violation('session', `a session goes on after ${what}`)
    session.close()
    arena.count('session closed')
  }

  const random = new Seeded(rng.int(0, 2 ** 31))
  const valid = [await query(arena, key, 1), proving(await proofOf(bystander, key, SHARED)), waiting]
  const mutated = (bytes: Uint8Array): Uint8Array => mutate(bytes, random, rng.pick(valid).request!)
  const batch = RequestBatch.encode({ records: valid.map((call, id) => ({ id, call, followUp: waiting })) })
  for (const message of [...SIZES.map((bytes) => noise(arena, bytes)), ...Array.from({ length: 100 }, () => mutated(batch))]) {
    const session = new RawSession(shared)
    void session.write(frame(message))
    await session.call(UNKNOWN)
    session.close()
  }
  const calls = [
    ...METHODS.flatMap((path) => [0, KIB, 200 * KIB].map((bytes) => ({ path, request: noise(arena, bytes) }))),
    ...['', '__proto__', 'constructor', '/heddle.Gateway/Session', '/gateway.Gateway/ChaincodeEvents'].map((path) => ({ path })),
    // A mutated status request may still be valid, and would then wait.
    ...valid.flatMap(({ path, request }) =>
      Array.from({ length: 30 }, () => ({ path, request: mutated(request!), timeoutMs: 100 })),
    ),
  ]
  const answers = await Promise.all(calls.map((call) => bystander.call(call)))
  if (answers.includes(undefined)) arena.violation('session', "a bad record, or another session's batch, has closed a session")
}

/** No status without a proof that was made for this session and this channel, with the key of its identity. */
const forgeProofs: Attack = async (arena) => {
  const { attacker, honest } = arena
  const own = await attacker.key('client')
  // The victim's proofs stand for those that a hostile peer or proxy has seen.
  const victim = keyOf(honest[0].network.organization('Buyer').identity('client'))
  const ids = { [SHARED]: await newestTransaction(arena, SHARED), [PRIVATE]: await newestTransaction(arena, PRIVATE) }
  const shared = connection(arena)
  const other = new RawSession(shared)
  const seen = await proofOf(other, victim, PRIVATE)
  await other.call(proving(seen))
  const genuine = await other.call(unsignedStatus(PRIVATE, ids[PRIVATE]))
  if (genuine?.status !== 0) throw new Error(`a valid proof yields no status: ${genuine?.message}`)

  const forgeries: [string, keyof typeof ids, (session: RawSession) => Promise<typeof seen | undefined>][] = [
    ['no proof', SHARED, async () => undefined],
    ['no proof', PRIVATE, async () => undefined],
    ['the proof of another session', PRIVATE, async () => seen],
    ['a proof for another channel', PRIVATE, (session) => proofOf(session, victim, SHARED)],
    [
      'a proof whose channel was changed',
      PRIVATE,
      async (session) => ({ ...(await proofOf(session, victim, SHARED)), channel: PRIVATE }),
    ],
    ["a proof for another's identity", PRIVATE, (session) => proofOf(session, own, PRIVATE, victim.identity)],
    ['a proof without a signature', PRIVATE, async () => ({ ...seen, signature: new Uint8Array(0) })],
    ['the proof of a non-member', PRIVATE, (session) => proofOf(session, own, PRIVATE)],
  ]
  for (const [what, channel, forge] of forgeries) {
    const session = new RawSession(shared)
    const proof = await forge(session)
    if (proof !== undefined) await session.call(proving(proof))
    for (const identity of [undefined, victim.identity, own.identity]) {
      const answer = await session.call(unsignedStatus(channel, ids[channel], identity))
      if (answer?.status === 0) arena.violation('proof', `a session with ${what} got a status of channel ${channel}`)
      arena.count('unproven status refused')
    }
  }
  const { request } = unsignedStatus(PRIVATE, ids[PRIVATE], victim.identity)
  if ((await attacker.start(shared, COMMIT_STATUS, request!).toArray()).length > 0)
    arena.violation('proof', 'an ordinary call got a status under the proof of a session on its connection')
}

/** Takes every slot for sessions and for waiting calls, and then sends without pause while an honest client commits. */
const floodSessions: Attack = async (arena) => {
  const { attacker, honest } = arena
  const slots = honest[0].network.config.limits.concurrentGatewayCalls
  const own = await attacker.key('client')
  const checkOpen = (what: string, count: () => number) =>
    eventually('budget', `the peer keeps too many ${what}`, async () => {
      if (count() > slots) throw new Error(`${count()} are open`)
    })
  await checkHeld(arena, 'floods of sessions and calls', MAX_HELD_BYTES, async () => {
    const sessions = [connection(arena), connection(arena)].flatMap((each) =>
      Array.from({ length: 0.6 * slots }, () => new RawSession(each)),
    )
    await Promise.all(sessions.map(({ greeting }) => greeting))
    await checkOpen('sessions', () => sessions.filter(({ isEnded }) => !isEnded).length)

    const waiting = unsignedStatus(SHARED, NEVER_COMMITTED)
    const committed = unsignedStatus(SHARED, await newestTransaction(arena, SHARED))
    const [direct, following] = [await provenSession(arena, own), await provenSession(arena, attacker.stolen)]
    await direct.write(batchesOf(recordsOf(slots - 1, waiting, waiting)))
    await following.write(batchesOf(recordsOf(slots - 1, committed, waiting)))
    await Promise.all([direct.call(committed), following.call(committed)])

    const floods = [
      batchesOf([...recordsOf(100, await query(arena, own, 1)), ...recordsOf(100)]),
      batchesOf([...recordsOf(100, waiting, waiting), ...recordsOf(100)]),
      batchesOf(recordsOf(MAX_BATCH_RECORDS)),
      Buffer.concat(Array(4096).fill(frame(new Uint8Array(0)))),
    ]
    const flooding = floods.flatMap((bytes) =>
      [Promise.resolve(new RawSession(connection(arena))), provenSession(arena, own)].map(async (opening) => {
        const session = await opening
        while (await session.write(bytes));
      }),
    )
    // They end when the attacker disconnects.
    for (const each of flooding) each.catch(() => {})
    await checkSessionCommits(arena, 'during floods of sessions and calls')
  })
}

/** Makes an ordinary call, and returns once the peer has answered it. By then it has answered the like calls that were sent before it. */
async function awaitAnswers({ attacker }: Arena, on: ClientHttp2Session, { path, request }: RawCall): Promise<void> {
  const stream = attacker.start(on, path!, request!)
  await once(stream, 'response')
  stream.destroy()
}

async function largeQueries(arena: Arena, key: Key, count: number): Promise<RawRecord[]> {
  return Promise.all(recordsOf(count).map(async ({ id }) => ({ id, call: await query(arena, key, LARGE_RESPONSE_BYTES) })))
}

/** Asks for large responses, small ones and refusals, and reads none of them. */
const unreadSessions: Attack = async (arena) => {
  const key = await arena.attacker.key('client')
  let isAccepted = false
  const refusals = batchesOf(recordsOf(20_000, UNKNOWN))
  void new RawSession(deafConnection(arena)).write(refusals).then((isWritten) => {
    isAccepted = isWritten
  })
  await checkHeld(arena, 'large unread responses of sessions', MAX_HELD_BYTES, async () => {
    for (let i = 0; i < 5; i++) {
      const deaf = deafConnection(arena)
      await new RawSession(deaf).write(batchesOf(await largeQueries(arena, key, 10)))
      await awaitAnswers(arena, deaf, await query(arena, key, LARGE_RESPONSE_BYTES))
    }
  })
  await checkHeld(arena, 'small unread responses of sessions', MAX_HELD_BYTES / 2, async () => {
    const small = await query(arena, key, MIN_COUNTED_BYTES - KIB)
    const [deaf, calls] = [deafConnection(arena), batchesOf(recordsOf(200, small))]
    await Promise.all(Array.from({ length: 60 }, () => new RawSession(deaf).write(calls)))
    await awaitAnswers(arena, deaf, small)
  })
  await checkSessionCommits(arena, 'while sessions do not read')
  if (isAccepted) arena.violation('budget', `a session that reads nothing could send ${refusals.length} bytes of calls`)
}

/** Cancels calls whose responses wait to be read. That returns their share of the budget, so it must also free them. */
const cancelUnreadCalls: Attack = async (arena) => {
  const key = await arena.attacker.key('client')
  const deaf = deafConnection(arena)
  const session = new RawSession(deaf)
  await checkHeld(arena, 'the responses of canceled calls', MAX_HELD_BYTES, async () => {
    for (let i = 0; i < 5; i++) {
      await session.write(batchesOf(await largeQueries(arena, key, 10)))
      await awaitAnswers(arena, deaf, await query(arena, key, LARGE_RESPONSE_BYTES))
      await session.write(batchesOf(recordsOf(10)))
    }
  })
}

/** Fills the windows of many sessions that read nothing. The peer ends most of them for their memory, and must then free it. */
const fillSessionWindows: Attack = async (arena) => {
  const calls = batchesOf(recordsOf(4500, UNKNOWN))
  await checkHeld(arena, 'the unread requests of sessions', REQUEST_MEMORY_BYTES, async () => {
    for (let i = 0; i < 5; i++) {
      const deaf = deafConnection(arena)
      await Promise.all(Array.from({ length: 40 }, () => new RawSession(deaf).write(calls)))
    }
  })
}

export const SESSION_ATTACKS = {
  malformedSessions,
  forgeProofs,
  floodSessions,
  unreadSessions,
  cancelUnreadCalls,
  fillSessionWindows,
}

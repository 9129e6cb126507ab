import { serializeIdentity } from '@heddle/api/internal/model/messages/identities'
import { InProcessHub } from '@heddle/sdk/testing'
import { expect, it } from 'vitest'
import { progressAsker, serveProgress } from './progress-over-transport.ts'

const NONE = new Uint8Array(0)
const PROGRESS = { height: 3, isLeader: false, isFollower: false, identity: NONE, blockHash: NONE, commitHash: NONE }

it.each([
  ['', ''],
  ['cannot order', 'cannot order'],
  ['halted (LEDGER_WRITE_FAILED)', 'halted (LEDGER_WRITE_FAILED)'],
  ['halted (X); run `heddle channel recover --set-aside 1`', 'an unknown problem'],
  ['cannot order\n', 'an unknown problem'],
])('takes the problem %j of another node as %j', async (problem, expected) => {
  const hub = new InProcessHub()
  const [server, client] = ['a', 'b'].map((name) => hub.connect({ name, identity: NONE }))
  for (const each of [server, client]) await each!.start()
  serveProgress(server!, { channel: 'main', progress: async () => ({ ...PROGRESS, problem }) })
  expect(await progressAsker(client!, 'main')({ name: 'a' }, new AbortController().signal)).toMatchObject({
    height: 3,
    problem: expected,
  })
})

it('passes on the details of a node, and tells it the organization that asks', async () => {
  const hub = new InProcessHub()
  const [server, client] = ['a', 'b'].map((name) => hub.connect({ name, identity: serializeIdentity(`${name}MSP`, '') }))
  for (const each of [server, client]) await each!.start()
  const claim = { node: 'p', height: 9 }
  const recovery = {
    cause: 'restored',
    lost: ['x'],
    waitingFor: ['y'],
    needsHeight: true,
    needsPrunedBlocks: true,
    statedHeight: 12,
    claim,
  } as const
  const details = {
    time: 1e12,
    timeWindow: 5,
    unreachable: [],
    missingPrivateData: ['c/d'],
    recovery,
    hasLostState: true,
    scrubbedAt: 9e11,
    scrubFindings: 'damage',
    pluginCapability: 'NEW',
    isSharedWithFabric: true,
    requireTwoPrivateCopies: true,
  }
  serveProgress(server!, {
    channel: 'main',
    progress: async (reason) => ({ ...PROGRESS, problem: '', details: { ...details, reason } }),
  })
  const progress = await progressAsker(client!, 'main')({ name: 'a' }, new AbortController().signal)
  expect(progress?.details).toEqual({ ...details, reason: 'bMSP', hasExternalLog: false })
})

it('does not decode a huge answer', async () => {
  const hub = new InProcessHub()
  const [server, client] = ['a', 'b'].map((name) => hub.connect({ name, identity: NONE }))
  for (const each of [server, client]) await each!.start()
  // The field of the height, repeated, is a valid message.
  server!.onRequest('orderer-progress', 'main', async () => Buffer.alloc(1e6, Uint8Array.of(8, 15)))
  const codes: string[] = []
  await progressAsker(client!, 'main')({ name: 'a' }, new AbortController().signal, ({ code }) => codes.push(code))
  expect(codes).toEqual(['TRANSPORT_TOO_LARGE'])
})

it.each([500, 5000])('fits the answer of an honest node that knows very many names of %i characters', async (length) => {
  const hub = new InProcessHub()
  const [server, client] = ['a', 'b'].map((name) => hub.connect({ name, identity: NONE }))
  for (const each of [server, client]) await each!.start()
  const names = Array<string>(2000).fill('n'.repeat(length))
  const claim = { node: names.join(), height: 9 }
  const recovery = { cause: 'requested', lost: names, waitingFor: names, needsHeight: false, claim } as const
  const details = { time: 1, reason: names.join(), unreachable: names, missingPrivateData: names, recovery }
  const identity = new Uint8Array(100_000)
  serveProgress(server!, { channel: 'main', progress: async () => ({ ...PROGRESS, identity, problem: '', details }) })
  const progress = await progressAsker(client!, 'main')({ name: 'a' }, new AbortController().signal)
  expect(progress?.details?.recovery?.waitingFor).toHaveLength(64)
})

import type { Transport } from '@heddle/api/transport'
import { manualClock, seededRandom, silentLogger } from '@heddle/api/utilities'
import { expect, it } from 'vitest'
import type { Session } from '../links/session.ts'
import { Signed } from '../wire/messages.ts'
import { AddressExchange } from './address-exchange.ts'

const signed = (text: string): Signed => ({ statement: Buffer.from(text), signature: new Uint8Array(0) })
const read = ({ statement }: Signed): string => Buffer.from(statement).toString()

/** Creates a peer whose organization has peers in other processes. `answer` returns their responses. */
function setUp(remoteNames: readonly string[], answer: (to: string) => string, others = 0) {
  const clock = manualClock()
  const asked: string[] = []
  const learned: string[] = []
  const warnings: object[] = []
  const sessions = new Map<string, Session>()
  const handlers = new Map<string, Parameters<Transport['onRequest']>[2]>()
  const exchange = new AddressExchange({
    environment: {
      clock,
      transport: {
        request: async ({ to, channel }, message) => {
          asked.push(`${to} ${channel} ${read(Signed.decode(message))}`)
          return Signed.encode(signed(answer(to)))
        },
        onRequest: (_service, channel, handler) => void handlers.set(channel, handler),
        withdraw: (_service, channel) => void handlers.delete(channel),
      },
    },
    random: seededRandom('exchange'),
    logger: { ...silentLogger, warn: (fields) => void warnings.push(fields) },
    channels: new Map([
      [
        'main',
        { host: { remotePeers: () => remoteNames.map((name) => ({ name, mspId: name.startsWith('peer') ? 'Org1' : 'Org2' })) } },
      ],
    ]),
    own: () => signed('own'),
    learn: async (signed) => void learned.push(read(signed)),
    mspId: 'Org1',
    sessions,
    targetNeighbors: { own: 2, others },
    diagnostics: () => ({ addresses: ['/here'] }),
  })
  const connect = (node: string): void =>
    void sessions.set(node, { authenticated: { mspId: 'Org1', binding: { node } } } as unknown as Session)
  return { exchange, clock, asked, learned, warnings, handlers, connect, sessions }
}

const settle = (): Promise<void> => new Promise(setImmediate)

it('queries a few remote peers at a time until it has enough neighbors', async () => {
  const names = Array.from({ length: 9 }, (_, i) => `peer${i}`)
  const { exchange, clock, asked, learned, connect } = setUp(names, (to) => `at ${to}`)
  exchange.join('main')
  await settle()
  expect(asked).toHaveLength(4)
  expect(learned.sort()).toEqual(asked.map((each) => `at ${each.split(' ')[0]}`).sort())
  exchange.tick()
  expect(asked).toHaveLength(4)
  connect('peer0')
  clock.advance(10_000)
  exchange.tick()
  expect(asked).toHaveLength(8)
  expect(asked.slice(4).some((each) => each.startsWith('peer0 '))).toBe(false)
  connect('peer1')
  clock.advance(10_000)
  exchange.tick()
  expect(asked).toHaveLength(8)
})

it('queries the peers that a channel gains, and those of other organizations only if it needs neighbors there', () => {
  for (const others of [0, 1]) {
    const names: string[] = []
    const { exchange, clock, asked } = setUp(names, () => 'nothing', others)
    exchange.join('main')
    names.push('peer1', 'foreign')
    clock.advance(10_000)
    exchange.tick()
    expect(asked).toEqual(['peer1 main own', 'foreign main own'].slice(0, 1 + others))
  }
})

it('responds to a request and learns the requester’s addresses', async () => {
  const { exchange, learned, handlers } = setUp(['peer1'], () => {
    throw new Error('not there')
  })
  exchange.join('main')
  const from = { name: 'peer1', identity: new Uint8Array(0) }
  const answer = await handlers.get('main')!(from, Signed.encode(signed('at peer1')), new AbortController().signal)
  expect(read(Signed.decode(answer))).toBe('own')
  expect(learned).toEqual(['at peer1'])
  exchange.leave('main')
  expect(handlers.size).toBe(0)
})

it('warns once per outage after a minute without neighbors', () => {
  const { exchange, clock, warnings, connect, sessions } = setUp(['peer1', 'peer2'], () => 'nothing')
  exchange.join('main')
  const pass = (seconds: number): void => {
    for (let i = 0; i < seconds; i++) {
      clock.advance(1_000)
      exchange.tick()
    }
  }
  pass(59)
  expect(warnings).toEqual([])
  pass(300)
  expect(warnings).toEqual([{ peers: ['peer1', 'peer2'], addresses: ['/here'] }])
  connect('peer1')
  pass(100)
  sessions.clear()
  pass(100)
  expect(warnings).toHaveLength(2)
})

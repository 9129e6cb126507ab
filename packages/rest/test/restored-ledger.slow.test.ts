import { cp, mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { connect } from '@heddle/client'
import { serveFabric } from '@heddle/fabric'
import { serveRelay } from '@heddle/rest'
import { createNetwork, type Gateway, type Network } from '@heddle/sdk'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { definition, send } from './network.fixture.ts'

/** Opens a stream, and resolves with its first position and with what follows: a block number, or an error code. */
type Listen = (site: Site, after: string | undefined) => Promise<{ start: Promise<string>; next: Promise<number | string> }>

const stack = new AsyncDisposableStack()
afterAll(() => stack.disposeAsync())

type Site = Awaited<ReturnType<typeof open>>
async function open(folder: string) {
  const own = stack.use(new AsyncDisposableStack())
  const network: Network = own.use(await createNetwork({ ...definition(), storage: { folder }, log: { level: 'silent' } }))
  const services = own.use(await serveFabric(network, { limits: { grace: 50 } }))
  const peer = { address: services.address('peer0.org1')!, tls: false } as const
  const relay = own.use(await serveRelay({ peer, channel: 'main', chaincodes: ['counter'], events: ['counter'], port: 0 }))
  const options = { identity: network.organization('Org1').identity('client'), channel: 'main' }
  return {
    network,
    local: network.gateway('Org1'),
    grpc: own.use(await connect(peer, options)),
    relayed: own.use(await connect({ relay: relay.url }, options)),
    add: () => network.gateway('Org2').contract('counter').submit('add', 'key'),
    own,
  }
}

const client =
  (via: 'local' | 'grpc' | 'relayed', kind: 'events' | 'blocks'): Listen =>
  async (site, after) => {
    const { promise: start, resolve: onPosition } = Promise.withResolvers<string>()
    const channel = (site[via] as Gateway).channel('main')
    const options = { after, onPosition }
    const stream = kind === 'events' ? channel.chaincodeEvents('counter', options) : channel.blockEvents(options)
    const first = stream[Symbol.asyncIterator]().next()
    return { start, next: first.then(({ value }) => value?.blockNumber ?? value?.number).catch(({ code }) => code) }
  }

const rest =
  (path: string): Listen =>
  async ({ network, own }, after) => {
    const closing = own.adopt(new AbortController(), (each) => each.abort())
    const { url } = network.peer('peer0.org1').status().services[0]!.details
    const response = await send(`${url}${path}`, { signal: closing.signal, headers: after ? { 'last-event-id': after } : {} })
    const { promise: start, resolve } = Promise.withResolvers<string>()
    const read = async (): Promise<number | string> => {
      let text = ''
      for await (const part of response.body!.pipeThrough(new TextDecoderStream())) {
        text += part
        const [id, data] = [/^id: (.*)\n/m, /^data: (.*)\n/m].map((pattern) => pattern.exec(text)?.[1])
        if (id !== undefined) resolve(id)
        if (data !== undefined) return JSON.parse(data).code ?? JSON.parse(data).blockNumber ?? JSON.parse(data).number
      }
      return 'ended'
    }
    return { start, next: read().catch(String) }
  }

const LISTENERS = Object.entries({
  'events in the process': client('local', 'events'),
  'events over gRPC': client('grpc', 'events'),
  'blocks over gRPC': client('grpc', 'blocks'),
  'events through a relay': client('relayed', 'events'),
  'events through REST': rest('/channels/main/chaincodes/counter/events'),
  'blocks through REST': rest('/channels/main/events'),
})

/** The positions of listeners that have started after the backup, and have had no event. */
const positions = new Map<string, string>()
let folder: string
let height: number

beforeAll(async () => {
  folder = stack.adopt(await mkdtemp(join(tmpdir(), 'heddle-restored-')), (path) => rm(path, { recursive: true }))
  await (await open(join(folder, 'original'))).own.disposeAsync()
  await cp(join(folder, 'original'), join(folder, 'backup'), { recursive: true })
  const site = await open(join(folder, 'original'))
  for (let i = 0; i < 2; i++) await site.add()
  await site.network.channel('main').synchronize()
  height = site.network.channel('main').height
  for (const [name, listen] of LISTENERS) positions.set(name, await (await listen(site, undefined)).start)
  await site.own.disposeAsync()
})

async function copyOf(name: string): Promise<Site> {
  const copy = await mkdtemp(join(folder, 'copy-'))
  await cp(join(folder, name), copy, { recursive: true })
  return open(copy)
}

const resumeAll = (site: Site) => Promise.all(LISTENERS.map(([name, listen]) => listen(site, positions.get(name))))
const outcomes = async (listeners: Awaited<ReturnType<Listen>>[]) =>
  Object.fromEntries(await Promise.all(listeners.map(async ({ next }, i) => [LISTENERS[i]![0], await next])))
const all = (outcome: unknown) => Object.fromEntries(LISTENERS.map(([name]) => [name, outcome]))

describe('every kind of listener', () => {
  it('fails on a restored ledger, although no block follows', async () => {
    expect(await outcomes(await resumeAll(await copyOf('backup')))).toEqual(all('EVENTS_WRONG_LEDGER'))
  })

  it('fails on a restored ledger that has grown past its position', async () => {
    const site = await copyOf('backup')
    for (let i = 0; i < 4; i++) await site.add()
    await site.network.channel('main').synchronize()
    expect(await outcomes(await resumeAll(site))).toEqual(all('EVENTS_WRONG_LEDGER'))
  })

  it('resumes on its own ledger', async () => {
    const site = await copyOf('original')
    const listeners = await resumeAll(site)
    await site.add()
    expect(await outcomes(listeners)).toEqual(all(height))
  })

  it('waits for a `startBlock` in the future', async () => {
    const site = await copyOf('backup')
    const events = site.grpc.channel('main').blockEvents({ startBlock: height })
    const next = events[Symbol.asyncIterator]().next()
    // A listener with a position beyond the end shows that the peer has had the time to find out.
    expect(await (await client('grpc', 'blocks')(site, positions.get('blocks over gRPC'))).next).toBe('EVENTS_WRONG_LEDGER')
    for (let i = 0; i < 3; i++) await site.add()
    expect((await next).value.number).toBe(height)
  })
})

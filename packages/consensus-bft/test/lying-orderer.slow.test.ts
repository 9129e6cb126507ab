// @module-tag extended
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { SeekBehavior, SeekContentType, SeekInfo } from '@heddle/api/model'
import { OrderError, type Ordered } from '@heddle/consensus-kit'
import gossip from '@heddle/gossip'
import { createNetwork, defineChaincode, type Network, type Overrides, prepareNetwork, Tokens } from '@heddle/sdk'
import { until } from '@heddle/testkit'
import { afterAll, afterEach, beforeAll, describe, expect, it } from 'vitest'
import { freeAddresses, startServing } from '../../fabric/test/processes.fixture.ts'
import { resolveConfig } from '../../sdk/src/config/resolve-config.ts'
import bft from '../src/index.ts'

const WAIT_TIMEOUT_MS = 60_000
const ORDERERS = [0, 1, 2, 3].map((i) => `orderer${i}.orderer`)
const FIRST = ORDERERS[0]!
const READER = 'peer0.org2'

/** What one orderer tells peers and clients. It takes part in consensus honestly. */
interface Lie {
  readonly by: string
  readonly answer?: () => Promise<Ordered>
  readonly height?: number
  /** The node that gets no more blocks. */
  readonly withholdsFrom?: string
}

let lie: Lie | undefined
/** The orderer from which each node last requested a stream of blocks. */
const sources = new Map<string, string>()
let falseHeights = 0

const overrides: Overrides = {
  node(container, { name, role }) {
    if (role !== 'orderer') return
    container.wrap(Tokens.Transport, (transport) => ({
      onStream: (service, channel, handler) =>
        transport.onStream(service, channel, async function* (from, message, signal) {
          const { behavior, contentType, start } = SeekInfo.decode(message)
          if (lie?.by === name && lie.height !== undefined && start?.specified?.number === Number.MAX_SAFE_INTEGER) {
            falseHeights++
            throw new OrderError('ORDER_BLOCK_NOT_FOUND', 'not yet', { height: lie.height })
          }
          if (behavior === SeekBehavior.BLOCK_UNTIL_READY && contentType === SeekContentType.BLOCK) sources.set(from.name, name)
          for await (const block of handler(from, message, signal))
            if (lie?.by !== name || lie.withholdsFrom !== from.name) yield block
        }),
    }))
  },
  channel(container, { node }) {
    if (node.role !== 'orderer') return
    container.wrap(Tokens.OrderingService, (service) => ({
      submit: (submission, signal) => answerOf(node.name) ?? service.submit(submission, signal),
      configure: (submission, signal) => answerOf(node.name) ?? service.configure(submission, signal),
    }))
  },
}

const answerOf = (node: string): Promise<Ordered> | undefined => (lie?.by === node ? lie.answer?.() : undefined)

const ANSWERS: [string, () => Promise<Ordered>][] = [
  ['names an old block', async () => ({ blockNumber: 0 })],
  ['names a block that will never exist', async () => ({ blockNumber: 1e9 })],
  ['refuses', () => Promise.reject(new OrderError('ORDER_FORBIDDEN', 'not from you'))],
  ['never answers', () => new Promise(() => {})],
]

const store = defineChaincode({ put: (stub, key = '') => stub.putState(key, Buffer.from('value')) })
const definition = {
  organizations: ['Org1', 'Org2'],
  orderers: ORDERERS.length,
  ordering: { use: bft },
  chaincodes: { store: { chaincode: store, endorsement: "OR('Org1MSP.peer')" } },
}

afterEach(() => {
  lie = undefined
})

describe('a lying orderer in the same process, after a migration to BFT', () => {
  let network: Network
  const put = (key: string) => network.gateway('Org1').contract('store').submit('put', key)
  beforeAll(async () => {
    const { ordering, orderers, ...solo } = definition
    network = await createNetwork({ ...solo, overrides })
    await put('solo')
    await network.channel('main').migrate({ ordering, orderers })
  })
  afterAll(() => network.stop())

  it.each(ANSWERS)('does not decide the outcome of a config update or a transaction when it %s', async (name, answer) => {
    lie = { by: FIRST, answer }
    const channel = network.channel('main')
    const { height, config } = channel
    const { blockNumber } = await channel.setBatchTimeout(config.ordering.batchTimeout + 1)
    expect(blockNumber).toBe(height)
    for (const orderer of ORDERERS) await put(`${name} ${orderer}`)
    expect(channel.height).toBe(height + 1 + ORDERERS.length)
  })
})

describe.each([
  ['direct delivery', {}],
  ['gossip', { dissemination: { use: gossip } }],
])('a lying orderer over TCP, with %s', (_, options) => {
  let folder: string
  const running: Network[] = []
  let writer: Network
  let reader: Network
  let client: Network
  const put = (key: string) => client.gateway('Org1').contract('store').submit('put', key)
  const readerCatchesUp = () => reader.peer(READER).reach('main', writer.channel('main').height)

  beforeAll(async () => {
    folder = await mkdtemp(join(tmpdir(), 'heddle-lying-orderer-'))
    const names = [...ORDERERS, 'peer0.org1', READER]
    const addresses = await freeAddresses(names)
    const config = resolveConfig(
      { ...definition, ...options, storage: { folder }, ...addresses },
      { from: 'code', base: import.meta.url },
    )
    await prepareNetwork(config)
    for (const only of [ORDERERS, ['peer0.org1'], [READER], []]) running.push(await startServing(config, { only, overrides }))
    writer = running[1]!
    reader = running[2]!
    client = running[3]!
    await client.deploy()
  })
  afterAll(async () => {
    for (const network of running.reverse()) await network.stop()
    await rm(folder, { recursive: true })
  })

  it.each(ANSWERS)('does not decide the outcome of a transaction when it %s', async (name, answer) => {
    lie = { by: FIRST, answer }
    const { height } = writer.channel('main')
    for (const orderer of ORDERERS) await put(`${name} ${orderer}`)
    expect(writer.channel('main').height).toBe(height + ORDERERS.length)
  })

  it('cannot withhold blocks from a peer that submits nothing', async () => {
    await readerCatchesUp()
    const liar = sources.get(READER)!
    lie = { by: liar, withholdsFrom: READER }
    await put('withheld')
    await readerCatchesUp()
    expect(sources.get(READER)).not.toBe(liar)
  })

  it('cannot make a peer believe that it is behind', async () => {
    lie = { by: FIRST, height: 1e9 }
    falseHeights = 0
    const peer = reader.peer(READER)
    await peer.stop()
    await peer.start()
    await until(WAIT_TIMEOUT_MS, () => falseHeights > 0, 'a false height')
    await put('height')
    await readerCatchesUp()
    expect(peer.status().channels[0]).toMatchObject({ catchingUp: undefined })
  })
})

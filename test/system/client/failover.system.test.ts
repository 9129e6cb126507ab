// Runs `connect()` against peer processes that are killed, stopped and suspended. Each step has one client with a session and one without.
// @module-tag extended
import assert from 'node:assert/strict'
import { type Block, validationCodeName } from '@heddle/api/ledger'
import { BlockMetadataIndex } from '@heddle/api/model'
import { type Contract, type Gateway, HeddleError } from '@heddle/sdk'
import { within } from '@heddle/testkit'
import { beforeAll, describe } from 'vitest'
import { Child } from '../../../packages/testkit/src/child.ts'
import { eventually } from '../support/eventually.ts'
import { type Action, perform } from '../support/faults/actions.ts'
import { Load } from '../support/faults/load.ts'
import { sequence } from '../support/sequence.ts'
import { keepsFolders } from '../support/settings.ts'
import { CHAINCODE, CHANNEL, FailoverNetwork, FIRST, FOREIGN, SECOND } from './failover-network.ts'

const APPLICATION = new URL('./application.ts', import.meta.url)
const MODES = ['session', 'unary'] as const
/** For each of the two clients. */
const IN_FLIGHT = 150
/** It only catches hangs. */
const LONG_TIMEOUT_MS = 120_000

const contractOf = (gateway: Gateway): Contract => gateway.channel(CHANNEL).contract(CHAINCODE)

/** Returns the transactions of a block, each with the key that it writes. */
function transactionsOf(block: Block) {
  const codes = block.metadataAt(BlockMetadataIndex.TRANSACTIONS_FILTER)
  return block.data.map((_, i) => {
    const { txId, transaction } = block.envelope(i)
    return { txId, key: String(Buffer.from(transaction.actions[0]!.event.payload)), status: validationCodeName(codes[i]!) }
  })
}

/** Reads a live stream in the background, and keeps a line for each item. */
class Recorder<T> {
  readonly seen: string[] = []
  reconnections = 0
  failure: unknown

  constructor(open: (options: { onReconnecting(): void }) => AsyncIterable<T>, lineOf: (item: T) => string) {
    const read = async (): Promise<void> => {
      for await (const item of open({ onReconnecting: () => void this.reconnections++ })) this.seen.push(lineOf(item))
    }
    read().catch((error) => {
      this.failure = error
    })
  }

  async expect(lines: readonly string[], what: string): Promise<void> {
    await eventually(`${what} is up to date`, async () => this.failure !== undefined || this.seen.includes(lines.at(-1)!))
    assert.ifError(this.failure)
    assert.deepEqual(this.seen, lines, `${what} has a gap or a repeat`)
    assert.ok(this.reconnections > 0, `${what} has not reported that it was reconnecting`)
    this.reconnections = 0
  }
}

/** An application with a live listener for events and one for blocks. */
class Client {
  readonly events: Recorder<{ transactionId: string }>
  readonly blocks: Recorder<Block>
  readonly gateway: Gateway
  readonly name: string

  constructor(name: string, gateway: Gateway) {
    this.name = name
    this.gateway = gateway
    const channel = gateway.channel(CHANNEL)
    this.events = new Recorder<{ transactionId: string }>(
      (options) => channel.chaincodeEvents(CHAINCODE, options),
      ({ transactionId }) => transactionId,
    )
    this.blocks = new Recorder(
      (options) => channel.blockEvents(options),
      ({ number }) => `${number}`,
    )
  }
}

describe('a client of an organization with two peers', () => {
  let net: FailoverNetwork
  let clients: Client[]
  let firstBlock: number
  /** By key, the ID of the transaction that a submit has returned. */
  const written = new Map<string, string>()
  beforeAll(async () => {
    net = await FailoverNetwork.create()
    return () => net.close(keepsFolders)
  })
  const step = sequence()
  const connectBoth = (options = {}) => Promise.all(MODES.map((mode) => net.connect({ ...options, session: mode === 'session' })))

  /** Returns the blocks since the listeners were opened, as Org2's peer has them. */
  const readLedger = async (): Promise<Block[]> => {
    const height = await net.settled([FOREIGN])
    await using gateway = await net.connect({ organization: 'Org2' })
    const blocks: Block[] = []
    for await (const block of gateway.channel(CHANNEL).blockEvents({ startBlock: firstBlock }))
      if (blocks.push(block) === height - firstBlock) break
    return blocks
  }

  /** Runs a fault under load, and compares what the clients saw with the ledger. The faulty peer is still out when they are compared. */
  const survive = async (fault: Action): Promise<string> => {
    using load = new Load<string>({ loops: IN_FLIGHT, tolerates: 'none' })
    for (const { name, gateway } of clients) {
      const contract = contractOf(gateway)
      load.add(name, async (key) => String(await contract.submit('put', key, 'value')))
    }
    await load.progress()
    // Some submits then have an unknown outcome.
    await within(LONG_TIMEOUT_MS, net.nextBroadcast(), 'a broadcast')
    await perform([fault], net)
    await load.progress()
    await load.stop()
    for (const [key, txId] of load.acknowledged) written.set(key, txId)

    const blocks = await readLedger()
    const transactions = blocks.flatMap(transactionsOf)
    for (const { key, txId, status } of transactions) {
      assert.equal(txId, written.get(key), `the key ${key} has a second transaction`)
      assert.match(status, /^(VALID|DUPLICATE_TXID)$/)
    }
    const valid = transactions.filter(({ status }) => status === 'VALID').map(({ txId }) => txId)
    assert.deepEqual(valid.toSorted(), [...written.values()].sort())
    const numbers = blocks.map(({ number }) => `${number}`)
    for (const client of clients) {
      await client.events.expect(valid, `the event listener of the ${client.name} client`)
      await client.blocks.expect(numbers, `the block listener of the ${client.name} client`)
    }
    return `${valid.length} transactions and ${transactions.length - valid.length} copies so far`
  }

  step('the network starts, and the clients open their listeners', async () => {
    await net.open()
    firstBlock = await net.settled()
    clients = (await connectBoth()).map((gateway, i) => new Client(MODES[i]!, gateway))
  })

  // A listener reconnects only if its peer is the faulty one, so these steps also show that each fault hits the peer in use.
  step('no call fails and no event is lost when its peer is killed', () => survive(['kill', FIRST]))

  step('no call fails and no event is lost when its peer drains and stops', async () => {
    await net.restart(FIRST)
    return survive(['stop', SECOND])
  })

  step('no call fails and no event is lost when its peer is suspended', async () => {
    await net.restart(SECOND)
    const figures = await survive(['suspend', FIRST])
    net.resume(FIRST)
    for (const { gateway } of clients) await gateway.close()
    return figures
  })

  step('it reads its own writes after a move to a peer that lags', async () => {
    const writers = (await connectBoth({ timeouts: { evaluate: LONG_TIMEOUT_MS } })).map(contractOf)
    const write = (value: string) => Promise.all(writers.map((contract, i) => contract.submit('put', MODES[i]!, value)))
    const read = (contracts: Contract[]) =>
      Promise.all(contracts.map(async (contract, i) => String(await contract.evaluate('get', MODES[i]!))))
    await write('old')
    await net.settled()
    await net.kill(SECOND)
    await write('new')
    await net.kill(FIRST)
    net.toOrderer.disconnect()
    await net.start(SECOND)

    const reading = read(writers)
    reading.catch(() => {})
    // These clients have written nothing. They start later and make several calls, so the writers would have had their answers by then.
    const strangers = (await connectBoth()).map(contractOf)
    for (let i = 0; i < 5; i++) assert.deepEqual(await read(strangers), ['old', 'old'])
    net.toOrderer.reconnect()
    assert.deepEqual(await reading, ['new', 'new'])
  })

  step("with both peers down, the error lists both, and the other organization's peer is not called", async () => {
    await net.kill(SECOND)
    const before = net.toForeignPeer.activity.segments
    for (const contract of (await connectBoth()).map(contractOf))
      for (const [code, call] of [
        ['EVALUATE_UNAVAILABLE', () => contract.evaluate('get', 'key')],
        ['ENDORSE_UNAVAILABLE', () => contract.submit('put', 'key', 'value')],
      ] as const)
        await assert.rejects(call, (error) => {
          assert.ok(error instanceof HeddleError)
          assert.equal(error.code, code)
          assert.deepEqual(error.message.match(/^ +[\w.]+(?=: )/gm), [`  ${FIRST}`, `  ${SECOND}`], error.message)
          return true
        })
    assert.equal(net.toForeignPeer.activity.segments, before)
    // That peer would have answered, and the proxy would have seen it.
    await contractOf(await net.connect({ peer: [FIRST, FOREIGN] })).evaluate('get', 'key')
    assert.ok(net.toForeignPeer.activity.segments > before)
  })

  step('a process that never closes its gateway exits by itself, unless it has a listener', async () => {
    const start = (key: string, ...flags: string[]) => Child.node(key, APPLICATION, [net.clientFile, key, ...flags])
    await net.restart(FIRST)
    const listeners = MODES.map((mode) => start(`listener ${mode}`, mode, 'listen'))
    /** Rejects if a listener's process exits first. */
    const print = (line: (name: string) => string) =>
      Promise.all(listeners.map((child) => child.waitForLine((each) => each === line(child.name), LONG_TIMEOUT_MS)))
    try {
      await print((name) => `event ${name}`)
      // The listeners have nothing to do while these processes start.
      const exits = MODES.map((mode) => within(LONG_TIMEOUT_MS, start(mode, mode).output(), `the exit of the ${mode} client`))
      await Promise.all([print(() => 'event session'), ...exits])
      // Between two attempts, a listener has no connection that could keep its process alive.
      await Promise.all([print(() => 'reconnecting 3'), net.kill(FIRST)])
    } finally {
      await Promise.all(listeners.map((child) => child.kill()))
    }
  })
})

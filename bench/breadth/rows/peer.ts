// What Fabric's peers offer too, through each interface. The clock is the CPU time of the client's peer, without its chaincode.
import assert from 'node:assert/strict'
import { signaturesAndHashes } from '../floors.ts'
import { answers, type Input, inFlight, type Row, textOf, timedBy } from '../row.ts'
import { BLOCK_SIZE, type Client, fabricNetwork, hasFabric, heddleNetwork } from '../served-networks.ts'

interface Feature {
  readonly name: string
  readonly sizes: Row['sizes']
  readonly isFlat?: boolean
  /** Whether Fabric's Gateway runs other code than `connect()` does. */
  readonly hasGatewayRow?: boolean
  /** The signatures and bytes that the peer must handle, which is the baseline without Fabric. */
  floor(size: number): [signatures: number, bytes: number]
  /** @param key a prefix that no other row uses */
  prepare(client: Client, key: string, input: Input): Promise<() => unknown>
}

const TRANSACTION_BYTES = 3_000

/** Submits one full block of calls with new keys. */
function block({ contract }: Client, key: string, name: string, argument: string) {
  let count = 0
  return () => inFlight(BLOCK_SIZE, BLOCK_SIZE, () => contract.submit(name, `${key}${count++}-`, argument))
}

/** Commits `size` changes of one key, each with an event, and returns the number of their first block. */
async function changes({ contract }: Client, key: string, { size, random }: Input): Promise<number> {
  const { blockNumber } = await (await contract.submitAsync('update', `${key}-start`, 'x')).getStatus()
  await inFlight(size, 4 * BLOCK_SIZE, () => contract.submit('put', key, textOf(random, 200)))
  return blockNumber + 1
}

async function take<T>(items: AsyncIterable<T>, count: number, weigh: (item: T) => number): Promise<void> {
  let seen = 0
  for await (const item of items) {
    seen += weigh(item)
    if (seen >= count) break
  }
  assert.equal(seen, count)
}

const afterWriting =
  (write: string, read: string, limit?: number): Feature['prepare'] =>
  async ({ contract }, key, { size }) => {
    await contract.submit(write, key, `${size}`)
    return () => answers(limit ?? size, contract.evaluate(read, key, `${limit ?? size}`))
  }

const FEATURES: readonly Feature[] = [
  {
    name: 'submit a value (bytes)',
    sizes: [10_000, 100_000],
    hasGatewayRow: true,
    floor: (size) => [4 * BLOCK_SIZE, 2 * size * BLOCK_SIZE],
    prepare: async (client, key, { size, random }) => block(client, key, 'update', textOf(random, size)),
  },
  {
    name: 'read a value (bytes)',
    sizes: [100_000, 1_000_000],
    hasGatewayRow: true,
    floor: (size) => [1, size],
    async prepare({ contract }, key, { size, random }) {
      const value = textOf(random, size)
      await contract.submit('update', key, value)
      return () => answers(value, contract.evaluate('get', key))
    },
  },
  ...Object.entries({ 'public writes in one call': 'putMany', 'private writes in one call': 'putPrivate' }).map(
    ([name, write]): Feature => ({
      name,
      sizes: [100, 1_000],
      floor: (size) => [4 * BLOCK_SIZE, 100 * size * BLOCK_SIZE],
      prepare: async (client, key, { size }) => block(client, key, write, `${size}`),
    }),
  ),
  {
    name: 'public reads in one call',
    sizes: [10, 100],
    floor: (size) => [1, 100 * size],
    prepare: afterWriting('putMany', 'getMany'),
  },
  {
    name: 'private reads in one call',
    sizes: [10, 100],
    floor: (size) => [1, 100 * size],
    prepare: afterWriting('putPrivate', 'getPrivate'),
  },
  { name: 'a range of keys', sizes: [500, 5_000], floor: (size) => [1, 100 * size], prepare: afterWriting('putMany', 'range') },
  {
    name: 'the first 10 keys of a range',
    sizes: [500, 5_000],
    isFlat: true,
    floor: () => [1, 1_000],
    prepare: afterWriting('putMany', 'range', 10),
  },
  {
    name: "a key's history",
    sizes: [100, 1_000],
    floor: (size) => [1, size * TRANSACTION_BYTES],
    async prepare(client, key, input) {
      await changes(client, key, input)
      return () => answers(input.size, client.contract.evaluate('history', key))
    },
  },
  {
    name: 'replay events',
    sizes: [300, 3_000],
    hasGatewayRow: true,
    floor: (size) => [1, size * TRANSACTION_BYTES],
    async prepare(client, key, input) {
      const startBlock = await changes(client, key, input)
      return () => take(client.channel.chaincodeEvents(client.contract.name, { startBlock }), input.size, () => 1)
    },
  },
  {
    name: 'replay blocks (transactions)',
    sizes: [300, 3_000],
    floor: (size) => [1, size * TRANSACTION_BYTES],
    async prepare(client, key, input) {
      const startBlock = await changes(client, key, input)
      return () => take(client.channel.blockEvents({ startBlock }), input.size, ({ data }) => data.length)
    },
  },
  {
    name: 'read a transaction (bytes)',
    sizes: [1_000, 10_000],
    floor: (size) => [1, 2 * size],
    async prepare({ channel, contract }, key, { size, random }) {
      const { transactionId } = await (await contract.submitAsync('update', key, textOf(random, size))).getStatus()
      return async () =>
        assert.ok((await channel.contract('qscc').evaluate('GetTransactionByID', channel.name, transactionId)).length > size)
    },
  },
]

const against = (feature: Feature, route: 'connect' | 'gateway'): Row => ({
  ...feature,
  name: `${feature.name}, ${route === 'connect' ? 'connect()' : "Fabric's Gateway"}`,
  baseline: hasFabric ? 'Fabric' : 'its signatures and hashes',
  async prepare(input) {
    const on = async (client: Client) => timedBy(client.clock, await feature.prepare(client, textOf(input.random, 8), input))
    const own = await on((await heddleNetwork(input))[route])
    return [own, hasFabric ? await on(await fabricNetwork(input)) : signaturesAndHashes(...feature.floor(input.size))]
  },
})

/** A REST request, against the same call through `connect()`. The peer also signs for a REST client. */
function throughRest(name: string, sizes: Row['sizes'], mode: 'evaluate' | 'submit'): Row {
  return {
    name: `${name}, REST`,
    baseline: 'connect()',
    sizes,
    async prepare(input) {
      const { rest, connect } = await heddleNetwork(input)
      const [key, value] = [textOf(input.random, 8), textOf(input.random, input.size)]
      await connect.contract.submit('update', key, value)
      const [call, args, expected] = mode === 'submit' ? ['put', [key, value], key] : ['get', [key], value]
      const request = { method: 'POST', headers: { 'content-type': 'application/json' }, body: JSON.stringify({ args }) }
      const post = async () =>
        ((await (await fetch(`${rest}/chaincodes/kv/${mode}/${call}`, request)).json()) as { result: { text: string } }).result
          .text
      const timed = (send: () => Promise<unknown>) =>
        timedBy(connect.clock, () => inFlight(BLOCK_SIZE, BLOCK_SIZE, () => answers(expected, send())))
      return [timed(post), timed(() => connect.contract[mode](call, ...args))]
    },
  }
}

export default [
  ...FEATURES.flatMap((each) => [against(each, 'connect'), ...(each.hasGatewayRow ? [against(each, 'gateway')] : [])]),
  throughRest('read a value (bytes)', [1_000, 10_000], 'evaluate'),
  throughRest('submit a value (bytes)', [1_000, 10_000], 'submit'),
  {
    name: 'replay events, REST',
    baseline: 'connect()',
    sizes: [200, 2_000],
    async prepare(input) {
      const { rest, connect } = await heddleNetwork(input)
      const startBlock = await changes(connect, textOf(input.random, 8), input)
      async function follow(): Promise<void> {
        const { body } = await fetch(`${rest}/chaincodes/kv/events?startBlock=${startBlock}`)
        // Each event has one object within another.
        await take(body!, 2 * input.size, (chunk: Uint8Array) => chunk.filter((byte) => byte === 0x7d).length)
      }
      const replay = () => take(connect.channel.chaincodeEvents('kv', { startBlock }), input.size, () => 1)
      return [timedBy(connect.clock, follow), timedBy(connect.clock, replay)]
    },
  },
  {
    name: 'list keys, REST',
    baseline: 'a range in chaincode',
    sizes: [100, 1_000],
    async prepare(input) {
      const { rest, connect } = await heddleNetwork(input)
      const key = textOf(input.random, 8)
      const range = await afterWriting('putMany', 'range')(connect, key, input)
      const list = async () =>
        ((await (await fetch(`${rest}/chaincodes/kv/state?prefix=${key}&limit=1000`)).json()) as { entries: [] }).entries.length
      return [timedBy(connect.clock, () => answers(input.size, list())), timedBy(connect.clock, range)]
    },
  },
] satisfies Row[]

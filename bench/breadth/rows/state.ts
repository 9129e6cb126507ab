// Transactions, rich queries and searches on each state database. A server's CPU time counts too.
import assert from 'node:assert/strict'
import type { NetworkOptions } from '@heddle/sdk'
import { listState } from '@heddle/sdk/inspect'
import { startCouchDb, startPostgres } from '../../../test/system/state/servers.ts'
import { localNetwork } from '../local-network.ts'
import { answers, type Input, inFlight, type Row, textOf } from '../row.ts'

const SERVERS = { postgres: startPostgres, couchdb: startCouchDb }
type Store = 'level' | 'memory' | keyof typeof SERVERS
const PER_OWNER = 20
/** CouchDB takes minutes to store and index 20,000 documents. */
const sizesOf = (store: Store): Row['sizes'] => (store === 'couchdb' ? [400, 4_000] : [2_000, 20_000])

async function stateDbOf({ shared, random }: Input, store: Store): Promise<NonNullable<NetworkOptions['stateDb']>> {
  if (store === 'level' || store === 'memory') return store
  const { url } = await shared(store, async (stack) => stack.adopt(await SERVERS[store](), (server) => server.stop()))
  return { use: `@heddle/statedb-${store}`, options: { url, prefix: `bench${Buffer.from(random.bytes(4)).toString('hex')}` } }
}

const ownerOf = (serial: number, size: number): string => `owner-${String(serial % (size / PER_OWNER)).padStart(4, '0')}`

/** Returns a network whose documents have two indexed fields, and a copy of the first that is not indexed. */
function documents(input: Input, store: Store) {
  const { size, random } = input
  return input.shared(`${store} ${size}`, async (stack) => {
    const indexes = ['owner', 'serial'].map((field) => ({ name: field, fields: [field] }))
    const local = await localNetwork(
      { ...input, stack },
      { stateDb: await stateDbOf(input, store), chaincodes: { plain: { module: './plain.mjs', indexes } } },
    )
    const all = Array.from({ length: size }, (_, serial) => ({
      id: textOf(random, 12),
      serial,
      owner: ownerOf(serial, size),
      copy: ownerOf(serial, size),
      note: textOf(random, 60),
    }))
    for (let from = 0; from < size; from += 1_000)
      await local.plain.submit('putDocuments', JSON.stringify(all.slice(from, from + 1_000)))
    const find = (count: number, selector: object) => answers(count, local.plain.evaluate('find', JSON.stringify({ selector })))
    return { ...local, all, find, state: local.peer.host.channels.get('main')!.state }
  })
}

/** A selector for the first `count` owners, against one query for each. */
function selecting(name: string, store: Store, count: number, selectorOf: (owners: readonly string[]) => object): Row {
  return {
    name: `${name}, ${store}`,
    baseline: 'one $eq for each value',
    sizes: sizesOf(store),
    isFlat: true,
    async prepare(input) {
      const { find } = await documents(input, store)
      const owners = Array.from({ length: count }, (_, i) => ownerOf(i, input.size))
      return [
        () => find(count * PER_OWNER, selectorOf(owners)),
        () => inFlight(count, 1, (i) => find(PER_OWNER, { owner: owners[i] })),
      ]
    },
  }
}

/** Work on all documents, against the store's own iterator. */
function scanning(
  name: string,
  store: Store,
  workOf: (local: Awaited<ReturnType<typeof documents>>) => Promise<void>,
  parses: boolean,
): Row {
  return {
    name: `${name}, ${store}`,
    baseline: parses ? "the store's iterator and JSON.parse" : "the store's iterator",
    sizes: sizesOf(store),
    async prepare(input) {
      const local = await documents(input, store)
      async function scan(): Promise<void> {
        const iterator = local.state.range('plain', '', '')
        let count = 0
        for (let batch = await iterator.next(256); batch.length > 0; batch = await iterator.next(256))
          count += batch.filter(({ key, value }) =>
            parses ? JSON.parse(Buffer.from(value).toString()).id : key.includes('\0lots'),
          ).length
        assert.equal(count, input.size)
      }
      return [() => workOf(local), scan]
    },
  }
}

async function listed(state: Parameters<typeof listState>[0], options: { readonly parts?: string }): Promise<number> {
  let [count, bookmark] = [0, undefined as string | undefined]
  do {
    const page = await listState(state, 'plain', { ...options, bookmark, limit: 1_000 })
    count += page.entries.length
    bookmark = page.bookmark
  } while (bookmark !== undefined)
  return count
}

export default (['level', 'memory', 'postgres', 'couchdb'] as const).flatMap((store): Row[] => {
  const unindexed = scanning('a query without an index', store, ({ find }) => find(PER_OWNER, { copy: 'owner-0001' }), true)
  const transactions: Row = {
    name: `transactions, ${store}`,
    baseline: 'LevelDB',
    sizes: [30, 300],
    async prepare(input) {
      const on = async (name: Store) => {
        const { plain } = await localNetwork(input, { stateDb: await stateDbOf(input, name) })
        return () =>
          inFlight(input.size, 100, (i) => answers(`key${i}`, plain.submit('update', `key${i}`, textOf(input.random, 256))))
      }
      return [await on(store), await on('level')]
    },
  }
  if (store === 'memory') return [unindexed]
  const common = [
    unindexed,
    selecting('$in', store, 4, (owners) => ({ owner: { $in: owners } })),
    scanning('a query whose index has every value', store, ({ find }) => find(PER_OWNER, { owner: { $regex: '-0001$' } }), true),
    scanning('search keys', store, ({ state, all }) => answers(1, listed(state, { parts: all[0]!.id })), false),
  ]
  if (store !== 'level') return [...common, transactions]
  return [
    ...common,
    selecting('$or of two fields', store, 1, ([owner]) => ({ $or: [{ owner }, { serial: 0 }] })),
    selecting('a prefix', store, 10, () => ({ owner: { $regex: '^owner-000' } })),
    selecting('a range of an index', store, 10, ([owner]) => ({ owner: { $gte: owner, $lt: 'owner-0010' } })),
    scanning('list keys', store, ({ state, all }) => answers(all.length, listed(state, {})), false),
  ]
})

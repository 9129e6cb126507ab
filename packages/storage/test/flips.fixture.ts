// The process of flips.slow.test.ts, which LevelDB may abort. Arguments: a folder, a seed, the first trial and the number of trials.
// It prints one line for each trial.

import { cpSync, existsSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync, writeSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout } from 'node:timers/promises'
import { sha256, sha256Hex } from '@heddle/api/model'
import type { StateIterator } from '@heddle/api/state-db'
import { type Random, seededRandom } from '@heddle/api/utilities'
import { LevelBlockIndex } from '../src/block-store/level-index.ts'
import { LevelHistory } from '../src/history/level-history.ts'
import { LevelStateDB } from '../src/state-db/level/level-state-db.ts'

interface Store {
  write(block: number, keys: readonly number[]): Promise<unknown>
  reads(keys: readonly number[], blocks: number): (() => unknown)[]
  /** The LevelStore in it. */
  readonly level: { damage: unknown }
  close(): Promise<void>
}

const [folder, seed, first, trials] = process.argv.slice(2) as [string, string, string, string]
const SIZES = { small: { keys: 6, blocks: 4, writes: 3 }, large: { keys: 600, blocks: 12, writes: 250 } }
/** The stores are closed after this many blocks, which writes a table. */
const BLOCKS_PER_TABLE = 2
/** Longer than the pause between two checks of the shared tables. */
const PAUSE_MS = 15

const name = (key: number): string => `key-${key}`
const id = (block: number, key: number): string => sha256Hex(Buffer.from(`${block} ${key}`))
const hash = (block: number): Uint8Array => sha256(Buffer.from(`${block}`))
const upTo = (count: number): number[] => Array.from({ length: count }, (_, i) => i)
const below = (random: Random, limit: number): number => Math.floor(random.float() * limit)
const levelOf = (adapter: object) => Object.values(adapter).find((field) => field?.constructor?.name === 'LevelStore')

async function drain(iterator: StateIterator): Promise<unknown[]> {
  const all = []
  try {
    for (let page = await iterator.next(100); page.length > 0; page = await iterator.next(100)) all.push(...page)
    return all
  } finally {
    await iterator.close()
  }
}

const STORES: Record<string, (path: string) => Promise<Store>> = {
  async state(path) {
    const db = new LevelStateDB(path, { cacheBytes: 0 })
    await db.open()
    const query = (n: number, order: string) => JSON.stringify({ selector: { n: { $gte: n, $lt: n + 3 } }, sort: [{ n: order }] })
    return {
      async write(block, keys) {
        await db.setIndexes('cc', [{ name: 'n', fields: ['n'] }])
        const version = { blockNumber: block, txNumber: 0 }
        const value = (key: number) => ((block + key) % 4 === 0 ? undefined : Buffer.from(`{"n":${(block * key) % 9}}`))
        await db.commit(
          keys.map((key) => ({ namespace: 'cc', key: name(key), value: value(key), metadata: undefined, version })),
          version,
        )
      },
      reads: (keys) => [
        ...keys.map((key) => () => db.get('cc', name(key))),
        () => db.getMany('cc', upTo(100).map(name)),
        ...upTo(10).map((key) => () => drain(db.range('cc', name(key), `${name(key)}~`))),
        ...[0, 3, 6].flatMap((n) => ['asc', 'desc'].map((order) => () => drain(db.query('cc', query(n, order))))),
      ],
      level: levelOf(db),
      close: () => db.close(),
    }
  },
  async history(path) {
    const history = await LevelHistory.open(path)
    const start = { blockNumber: 1, txNumber: 0 }
    return {
      write: (block, keys) =>
        history.commit(
          block,
          keys.map((key, txNumber) => ({ namespace: 'cc', key: name(key), txNumber })),
        ),
      reads: (keys) => [
        ...keys.map(
          (key) => () => (key % 2 === 0 ? history.writes('cc', name(key), 99) : history.writesAfter('cc', name(key), 99, start)),
        ),
        () => history.keys('cc', '', '', 10_000),
      ],
      level: levelOf(history),
      close: () => history.close(),
    }
  },
  async index(path) {
    const index = (await LevelBlockIndex.open(path))!
    return {
      async write(number, keys) {
        const transactions = keys.slice(0, 50).map((_, txNumber) => ({ txId: id(number, txNumber), txNumber, code: 0 }))
        await index.add({ number, hash: hash(number), segment: 0, offset: 100 * number, length: 100, transactions })
      },
      reads: (keys, blocks) => [
        ...upTo(blocks).flatMap((block) => [
          () => [index.block(block), index.numberOf(hash(block))],
          ...keys
            .slice(0, 51)
            .flatMap((key) => [() => index.transaction(id(block, key)), () => [...index.known([id(block, key)])]]),
        ]),
        async () => {
          const all = []
          for await (const ids of index.ids(blocks)) all.push(...ids)
          return all
        },
      ],
      level: levelOf(index),
      close: () => index.close(),
    }
  },
}

const text = (answer: unknown): string =>
  `${JSON.stringify(answer, (_, value) => (value instanceof Uint8Array ? Buffer.from(value).toString('latin1') : value))}`

/** Writes a store once for all processes, and returns the answers of its reads. */
async function original(kind: string, size: keyof typeof SIZES): Promise<{ path: string; answers: string[] }> {
  const [path, { keys, blocks, writes }] = [join(folder, `${kind}-${size}`), SIZES[size]]
  if (!existsSync(`${path}.json`)) {
    const random = seededRandom(seed)
    let store = await STORES[kind]!(path)
    for (const block of upTo(blocks)) {
      await store.write(block, [...new Set(upTo(writes).map(() => below(random, keys)))])
      if ((block + 1) % BLOCKS_PER_TABLE !== 0) continue
      await store.close()
      store = await STORES[kind]!(path)
    }
    await store.close()
    // Reads cause compactions, so they get a copy.
    cpSync(path, `${path}-read`, { recursive: true })
    store = await STORES[kind]!(`${path}-read`)
    const answers = []
    for (const read of store.reads(upTo(keys), blocks)) answers.push(text(await read()))
    await store.close()
    writeFileSync(`${path}.json`, JSON.stringify(answers))
  }
  return { path, answers: JSON.parse(readFileSync(`${path}.json`, 'utf8')) }
}

/** Every third flip is near the end of a table, where one bit affects the most entries. */
function flip(path: string, trial: number): string {
  const random = seededRandom(`${seed} ${trial}`)
  const tables = readdirSync(path)
    .filter((each) => each.endsWith('.ldb'))
    .sort()
  const table = join(path, tables[below(random, tables.length)]!)
  const { size } = statSync(table)
  const at = size - 1 - below(random, below(random, 3) === 0 ? Math.min(size, 160) : size)
  const [bytes, bit] = [readFileSync(table), below(random, 8)]
  bytes[at]! ^= 1 << bit
  writeFileSync(table, bytes, { flag: 'r+' })
  return `bit ${bit} of byte ${at} of ${size}`
}

for (let trial = Number(first); trial < Number(trials); trial++) {
  const [kind, size] = [Object.keys(STORES)[trial % 3]!, trial % 2 === 0 ? 'small' : 'large'] as const
  const { path, answers } = await original(kind, size)
  const copy = join(folder, `copy-${trial}`)
  cpSync(path, copy, { recursive: true })
  const store = await STORES[kind]!(copy)
  const place = flip(copy, trial)
  writeSync(1, 'flipped\n')
  await setTimeout(PAUSE_MS)
  let outcome = 'right'
  for (const [i, read] of store.reads(upTo(SIZES[size].keys), SIZES[size].blocks).entries()) {
    try {
      if (text(await read()) !== answers[i]) outcome = `wrong: trial ${trial}, read ${i} of the ${size} ${kind}, ${place}`
    } catch (error) {
      if (!/_CORRUPT$/.test((error as { code: string }).code)) outcome = `unexpected: trial ${trial}, ${error}`
      if (outcome === 'right') outcome = 'noticed'
      // Each read must notice the damage by itself, since it could have been the first.
      store.level.damage = undefined
    }
  }
  writeSync(1, `${outcome}\n`)
  await store.close().catch(() => {})
  rmSync(copy, { recursive: true })
}

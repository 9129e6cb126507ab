// One network of the `growth` benchmark. It has its own process, so that its memory and CPU time can be measured.
import { readFileSync } from 'node:fs'
import process from 'node:process'
import { inFlight } from '../breadth/row.ts'
import { settled, twoOrganizations } from './two-organizations.ts'

/** A request from the benchmark. */
export type Request =
  /** Runs transactions on another channel, so that the shorter chain's code is just as well optimized. */
  | { readonly do: 'warm'; readonly transactions: number }
  /** Fills the state up to this many keys, many per transaction. */
  | { readonly do: 'fill'; readonly keys: number }
  /** Runs transactions until the chain has this many blocks. */
  | { readonly do: 'grow'; readonly blocks: number }
  /** Runs transactions that each read and write one key, spread over all keys. */
  | { readonly do: 'work'; readonly transactions: number; readonly keys: number }
  | { readonly do: 'restart' }
  | { readonly do: 'end' }

export interface Reply {
  /** The wall time until all peers had committed the work. */
  readonly milliseconds: number
  /** The CPU time of all threads, including the compactions that followed. */
  readonly cpuMilliseconds: number
  readonly memoryMiB: number
  /** The size of one peer's state. */
  readonly stateBytes: number
}

const KEYS_PER_TRANSACTION = 500
const IN_FLIGHT = 500
/** A process that uses less than a tenth of a core during this window counts as idle. */
const IDLE_WINDOW_MS = 250
const MAX_IDLE_WAIT_MS = 20_000

const batch = process.argv[2] === 'single' ? { maxMessageCount: 1 } : {}
const bench = await twoOrganizations({ channels: { main: { batch }, warm: { batch } } })
const height = (): number => bench.network.peers[0]!.height('main')
let filled = 0
let written = 0

/** Performs a request. For a restart, it returns the time of reopening alone. */
async function run(request: Request): Promise<number | undefined> {
  switch (request.do) {
    case 'warm': {
      const contract = bench.network.gateway('Org1').channel('warm').contract('kv')
      await inFlight(request.transactions, IN_FLIGHT, async (index) => {
        await contract.submit('put', `key${index}`, 'warm')
      })
      return undefined
    }
    case 'fill': {
      const first = filled / KEYS_PER_TRANSACTION
      const count = (request.keys - filled) / KEYS_PER_TRANSACTION
      await inFlight(count, 8, (index) => bench.fill((first + index) * KEYS_PER_TRANSACTION, KEYS_PER_TRANSACTION))
      filled = request.keys
      break
    }
    case 'grow':
      await inFlight(request.blocks - height(), IN_FLIGHT, () => bench.write(`key${written++ % 10_000}`))
      break
    case 'work':
      // The step has no factor in common with any size, so every key is used before any is repeated. Its remainder is large for
      // each size, so that a round reads from all tables.
      await inFlight(request.transactions, IN_FLIGHT, () => bench.write(`key${(written++ * 6_180_339) % request.keys}`))
      break
    case 'restart':
      return bench.restart()
    case 'end':
      await bench[Symbol.asyncDispose]()
      process.disconnect()
      return undefined
  }
  await settled(bench.network)
  return undefined
}

const cpu = (): number => {
  const { user, system } = process.cpuUsage()
  return (user + system) / 1_000
}

/**
 * Returns the process's memory in MiB. LevelDB's memory-mapped tables belong to the reclaimable page cache, so they are
 * excluded where the system reports them separately.
 */
async function memory(): Promise<number> {
  // Freed memory is released shortly after a collection, and releasing it can free more.
  for (let round = 0; round < 3; round++) {
    globalThis.gc?.()
    await new Promise((resolve) => setTimeout(resolve, IDLE_WINDOW_MS))
  }
  if (process.platform !== 'linux') return process.memoryUsage.rss() / 2 ** 20
  return Number(/^RssAnon:\s+(\d+) kB/m.exec(readFileSync('/proc/self/status', 'utf8'))![1]) / 2 ** 10
}

/** Waits for compactions to finish, as they would on a system with occasional idle time. */
async function waitUntilIdle(): Promise<void> {
  const until = performance.now() + MAX_IDLE_WAIT_MS
  let quiet = 0
  for (let before = cpu(); quiet < 3 && performance.now() < until; ) {
    await new Promise((resolve) => setTimeout(resolve, IDLE_WINDOW_MS))
    const now = cpu()
    quiet = now - before < IDLE_WINDOW_MS / 10 ? quiet + 1 : 0
    before = now
  }
}

process.on('message', async (request: Request) => {
  const before = cpu()
  const started = performance.now()
  const milliseconds = (await run(request)) ?? performance.now() - started
  if (request.do === 'end') return
  await waitUntilIdle()
  const cpuMilliseconds = cpu() - before
  const reply: Reply = {
    milliseconds,
    cpuMilliseconds,
    memoryMiB: await memory(),
    stateBytes: await bench.bytes('peer0.org1', 'state'),
  }
  process.send!(reply)
})
process.send!('ready')

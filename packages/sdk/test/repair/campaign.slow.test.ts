// Damages the files of running nodes under load, and kills their process, at random. `--full` runs more rounds. HEDDLE_SEED repeats the
// choices of a run, but not its timing. HEDDLE_TEST_LOG shows each damage and the nodes' warnings.

import { type ChildProcess, fork } from 'node:child_process'
import { randomInt } from 'node:crypto'
import { once } from 'node:events'
import { readdir, readFile, rm, truncate } from 'node:fs/promises'
import { join } from 'node:path'
import { seededRandom } from '@heddle/api/internal/environment/random'
import { verifyFolder } from '@heddle/sdk/admin'
import { expect, it, onTestFinished } from 'vitest'
import { temporaryFolder } from '../support/network/snapshot.fixture.ts'
import type { Commands } from './campaign-nodes.ts'
import { overwrite } from './damage.fixture.ts'

const IS_FULL = process.env.HEDDLE_TEST_FULL === '1'
const ROUNDS = IS_FULL ? 30 : 3
const SEED = process.env.HEDDLE_SEED ?? (IS_FULL ? `${randomInt(2 ** 32)}` : '1')
const CALLS_PER_ROUND = 24
const SECTOR_BYTES = 512
/** A start that dies this often in a row would never succeed. */
const MAX_DEATHS = 4
const PEERS = ['peer0.org1', 'peer0.org2']
const ORDERERS = [0, 1, 2].map((i) => `orderer${i}.orderer`)
const LEVEL_FILE = /\.(ldb|log)$|^MANIFEST/
const FILES = {
  blocks: /^blocks-\d+$/,
  'blocks-index': LEVEL_FILE,
  state: LEVEL_FILE,
  history: LEVEL_FILE,
  private: /\.private$/,
}

/** The process of the nodes. Like a service manager, this starts it again when it has died. */
class Nodes {
  private child: ChildProcess | undefined

  constructor(
    private readonly folder: string,
    private readonly count: (what: string) => void,
  ) {}

  async call<K extends keyof Commands>(command: K, ...[argument]: Parameters<Commands[K]>): Promise<unknown> {
    for (let deaths = 0; deaths < MAX_DEATHS; deaths++) {
      if (this.child === undefined && (await this.answer(this.start())) === undefined) continue
      this.child!.send({ command, argument }, () => {})
      const result = await this.answer(this.child!)
      if (result !== undefined) return result
    }
    throw new Error(`the process keeps dying at ${command} ${argument}`)
  }

  async kill(): Promise<void> {
    if (this.child?.kill('SIGKILL')) await once(this.child, 'exit')
  }

  private start(): ChildProcess {
    this.child = fork(join(import.meta.dirname, 'campaign-nodes.ts'), [this.folder], { execArgv: [] })
    this.child.on('message', ({ count }: { count?: string }) => count && this.count(count))
    return this.child.on('exit', (code, signal) => {
      this.child = undefined
      this.count(`ends by ${signal ?? `exit code ${code}`}`)
    })
  }

  /** Resolves with undefined if the process dies. */
  private answer(child: ChildProcess): Promise<unknown> {
    const { promise, resolve, reject } = Promise.withResolvers()
    const onExit = (): void => resolve(undefined)
    const onMessage = ({ result, error }: { result?: unknown; error?: string }): void => {
      if (error !== undefined) reject(new Error(error))
      if (result !== undefined) resolve(result)
    }
    child.on('exit', onExit).on('message', onMessage)
    return promise.finally(() => child.off('exit', onExit).off('message', onMessage))
  }
}

it(`ends with equal nodes after ${ROUNDS} rounds of damage, with HEDDLE_SEED=${SEED}`, {
  timeout: 60_000 * (5 + ROUNDS),
}, async () => {
  const random = seededRandom(SEED)
  const below = (limit: number): number => Buffer.from(random.bytes(4)).readUInt32BE() % limit
  const folder = await temporaryFolder()
  const ledgerOf = (node: string): string => join(folder, 'nodes', node, 'ledgers/main')
  const counts: Record<string, number> = {}
  const count = (what: string, by = 1): void => {
    counts[what] = (counts[what] ?? 0) + by
  }
  const nodes = new Nodes(folder, count)
  onTestFinished(() => nodes.kill())

  async function damage(node: string, store: keyof typeof FILES): Promise<void> {
    const files = (await readdir(join(ledgerOf(node), store)).catch(() => [])).filter((name) => FILES[store].test(name))
    if (files.length === 0) return
    const path = join(ledgerOf(node), store, files[below(files.length)]!)
    // A compaction may remove the file meanwhile.
    const bytes = await readFile(path).catch(() => Buffer.alloc(0))
    // The end of an open file may be space that is only reserved.
    const used = bytes.findLastIndex((byte) => byte !== 0) + 1
    if (used === 0) return
    const at = below(used)
    const start = at - (at % SECTOR_BYTES)
    const kinds = Object.entries({
      bits: () => overwrite(path, at, Uint8Array.of(bytes[at]! ^ (1 << below(8)))),
      sectors: () => overwrite(path, start, new Uint8Array(Math.min(SECTOR_BYTES, used - start))),
      truncations: () => truncate(path, at),
      deletions: () => rm(path),
    })
    const [kind, harm] = kinds[below(kinds.length)]!
    if (process.env.HEDDLE_TEST_LOG) process.stdout.write(`DAMAGE ${kind} ${at} of ${used} ${path}\n`)
    await harm().then(() => count(`${kind} in ${store}`), String)
  }

  await nodes.call('startLoad', CALLS_PER_ROUND)
  await nodes.call('endLoad')
  // This gives LevelDB tables.
  for (const name of [...PEERS, ...ORDERERS]) await nodes.call('restart', name)
  for (let round = 0; round < ROUNDS; round++) {
    // A pruned peer does not restore old private values, so it could not be the other's second copy in a later round.
    if (round === ROUNDS - 1) await nodes.call('prune', PEERS[round % PEERS.length]!)
    await nodes.call('startLoad', CALLS_PER_ROUND)
    // One peer at a time, because a private value has only one other copy.
    const victims = [PEERS[round % PEERS.length]!, ORDERERS[below(ORDERERS.length)]!]
    for (const store of Object.keys(FILES) as (keyof typeof FILES)[])
      for (const node of victims) if (below(3) > 0) await damage(node, store)
    const killer = below(3) === 0 ? setTimeout(() => void nodes.kill(), below(1500)) : undefined
    for (const name of victims) {
      count('findings', ((await nodes.call('scrub', name)) as string[]).length)
      // Damage to a file that LevelDB reads only when it opens shows now.
      await nodes.call('restart', name)
      count('findings', ((await nodes.call('scrub', name)) as string[]).length)
    }
    clearTimeout(killer)
  }
  await nodes.call('endLoad')
  for (const name of [...PEERS, ...ORDERERS]) await nodes.call('scrub', name)
  await nodes.call('compare')
  for (const name of [...PEERS, ...ORDERERS]) expect([name, await nodes.call('scrub', name)]).toEqual([name, []])
  await nodes.call('stop')
  for (const name of PEERS) expect(await verifyFolder(ledgerOf(name))).toMatchObject({ firstDifference: null, stateEqual: true })
  process.stdout.write(`${JSON.stringify(Object.fromEntries(Object.entries(counts).sort()))}\n`)
  expect(counts.findings).toBeGreaterThan(0)
  expect(counts).not.toHaveProperty('ends by exit code 1')
})

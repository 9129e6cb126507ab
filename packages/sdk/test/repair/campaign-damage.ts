// Chooses a file of a node, and damages it.

import { execFileSync } from 'node:child_process'
import { mkdirSync, readdirSync, readFileSync, rmSync, truncateSync, writeFileSync } from 'node:fs'
import { open } from 'node:fs/promises'
import { basename, dirname, join, relative } from 'node:path'
import { seededRandom } from '@heddle/api/internal/environment/random'

const PAGE_BYTES = 4096
const SECTOR_BYTES = 512
/** It is no UTF-8, so no source file or message has it. */
const BAD_SECTOR = Buffer.from('ff45494ffefdfcfb', 'hex')
const KINDS = ['flip', 'zeroed page', 'truncation', 'deletion', 'EIO'] as const

/** The stores that have the most code for their repair are chosen more often than the others. */
const WEIGHTS: Readonly<Record<string, number>> = {
  blocks: 8,
  state: 6,
  private: 5,
  scrub: 20,
  base: 4,
  history: 4,
  'blocks-index': 5,
  raft: 5,
  bft: 5,
}
/** Nothing else has what these stores say, so a node may ask for their files. They do not change during a round. */
const CONSTANT = /^(base|keys|owner|trusted-msps\.json|chaincode-settings\.json)$/

/** Narrows the search to some `KIND PATH`, so that a frequent fault does not hide a rare one. */
const FOCUS = RegExp(process.env.HEDDLE_DAMAGE ?? '')

export class Dice {
  private readonly random

  constructor(seed: string) {
    this.random = seededRandom(seed)
  }

  /** Takes one draw whatever the limit, so that the sizes of files do not change later choices. */
  below(limit: number): number {
    return Math.floor(this.random.float() * limit)
  }

  pick<T>(choices: readonly T[], weightOf: (choice: T) => number = () => 1): T {
    let rest = this.below(choices.reduce((sum, choice) => sum + weightOf(choice), 0))
    return choices.find((choice) => {
      rest -= weightOf(choice)
      return rest < 0
    })!
  }
}

export interface NodeFile {
  readonly node: string
  readonly path: string
  /** The entry of the ledger's folder, or else of the node's, to which the file belongs; `keys` for its identity. */
  readonly store: string
  readonly bytes: Buffer
}

export interface Harm extends NodeFile {
  readonly kind: (typeof KINDS)[number]
  /** If the node may ask for the file, its message must have one of these texts. */
  readonly askedForBy: readonly string[] | undefined
  /** Whether the copy is still right if the node has gone on without the file. */
  readonly isConstant: boolean
  readonly description: string
}

/** Returns the environment in which a process cannot read bad sectors. Without it, they are only garbage. */
export function badSectorEnvironment(folder: string): { LD_PRELOAD: string } | undefined {
  if (process.platform !== 'linux') return undefined
  const library = join(folder, 'bad-sectors.so')
  const mark = `-DMARK="${BAD_SECTOR.toString('hex').replace(/../g, '\\x$&')}"`
  try {
    execFileSync('cc', ['-shared', '-fPIC', mark, '-o', library, join(import.meta.dirname, 'bad-sectors.c'), '-ldl'])
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return undefined
    throw error
  }
  return { LD_PRELOAD: library }
}

/** A running node may remove a file at any time. */
function unlessGone<T>(work: () => T): T | undefined {
  try {
    return work()
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw error
    return undefined
  }
}

export function filesOf(folder: string, node: string): NodeFile[] {
  const below = (path: string): string[] =>
    (unlessGone(() => readdirSync(path, { withFileTypes: true })) ?? []).flatMap((entry) =>
      entry.isDirectory() ? below(join(path, entry.name)) : entry.isFile() ? join(path, entry.name) : [],
    )
  const own = join(folder, 'nodes', node)
  const keys = below(join(folder, 'organizations')).filter((path) => path.includes(node))
  return [...below(own), ...keys].sort().flatMap((path) => {
    const bytes = unlessGone(() => readFileSync(path))
    const store = keys.includes(path) ? 'keys' : relative(own, path).replace('ledgers/main/', '').split('/')[0]!
    return bytes === undefined ? [] : { node, path, store, bytes }
  })
}

/** The end of an open file may be space that is only reserved. */
const usedBytes = ({ bytes }: NodeFile): number => bytes.findLastIndex((byte) => byte !== 0) + 1

export async function damage(dice: Dice, eligible: readonly NodeFile[]): Promise<Harm | undefined> {
  const isWanted = (kind: string, { path }: NodeFile): boolean => FOCUS.test(`${kind} ${path}`)
  const files = eligible.filter((each) => KINDS.some((kind) => isWanted(kind, each)))
  if (files.length === 0) return undefined
  const store = dice.pick([...new Set(files.map((file) => file.store))], (name) => WEIGHTS[name] ?? 1)
  // A disk hits large files most often, but the small ones say how to read them.
  const isBySize = dice.below(3) > 0
  const inStore = files.filter((each) => each.store === store)
  const file = dice.pick(inStore, (each) => (isBySize ? usedBytes(each) + 1 : 1))
  const { path, bytes } = file
  const used = usedBytes(file)
  const [drawn, at, bit] = [dice.pick(KINDS.filter((kind) => isWanted(kind, file))), dice.below(used), dice.below(8)]
  const kind = used === 0 ? 'deletion' : drawn
  const fill = async (size: number, pattern: Uint8Array): Promise<void> => {
    const start = at - (at % size)
    await using handle = await open(path, 'r+')
    const length = Math.max(Math.min(size, bytes.length - start), pattern.length)
    await handle.write(Buffer.alloc(length, pattern), 0, length, start)
  }
  try {
    if (kind === 'flip') await fill(1, Uint8Array.of(bytes[at]! ^ (1 << bit)))
    if (kind === 'zeroed page') await fill(PAGE_BYTES, Uint8Array.of(0))
    if (kind === 'EIO') await fill(SECTOR_BYTES, BAD_SECTOR)
    if (kind === 'truncation') truncateSync(path, at)
    if (kind === 'deletion') rmSync(path)
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return undefined
    throw error
  }
  const description = `${kind} at byte ${at} (bit ${bit}) of ${used} in ${path.slice(path.indexOf(file.node))}`
  return { ...file, kind, askedForBy: askedForBy(file, kind), isConstant: CONSTANT.test(store), description }
}

function askedForBy({ node, path, store }: NodeFile, kind: Harm['kind']): string[] | undefined {
  const name = basename(path)
  // An MSP's files have no fixed names, so one that is gone can be named only by its folder.
  if (store === 'keys') return [path, `${node} lacks`, `${node}/msp`]
  if (store === 'recovery') return [`recovery/${name}`]
  // On a file system that may be shared, an unreadable lock may be another machine's.
  return CONSTANT.test(store) || (name === 'LOCK.heddle' && kind === 'EIO') ? [name] : undefined
}

export function putBack({ path, bytes }: Harm): void {
  mkdirSync(dirname(path), { recursive: true })
  writeFileSync(path, bytes, { mode: 0o600 })
}

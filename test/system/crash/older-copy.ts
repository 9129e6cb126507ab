import { cpSync, existsSync, rmSync } from 'node:fs'
import { join } from 'node:path'

/** The databases next to the block files. Their content is derived from the blocks. */
const DATABASES = ['state', 'history', 'blocks-index'] as const

export type Database = (typeof DATABASES)[number]

/** Which databases of which node are restored. The cases cover each way in which they can diverge. */
export const CASES: readonly { readonly node: string; readonly databases: readonly Database[] }[] = [
  { node: 'peer0.org1', databases: ['state'] },
  { node: 'peer0.org2', databases: ['state', 'history', 'blocks-index'] },
  { node: 'orderer0.orderer', databases: ['blocks-index'] },
  { node: 'peer0.org2', databases: ['history'] },
  { node: 'peer0.org1', databases: ['state', 'blocks-index'] },
  { node: 'peer0.org1', databases: ['blocks-index'] },
]

/** A copy of some LevelDB folders of a node, taken while it was down. */
export interface OlderCopy {
  readonly node: string
  readonly databases: readonly Database[]
  /** The height at the time of the copy. */
  readonly height: number
  readonly path: string
}

export function ledgerFolder(folder: string, node: string): string {
  return join(folder, 'nodes', node, 'ledgers', 'main')
}

export function takeCopy(folder: string, path: string, which: number, height: number): OlderCopy {
  const { node, databases } = CASES[which % CASES.length]!
  rmSync(path, { recursive: true, force: true })
  for (const name of databases) {
    const from = join(ledgerFolder(folder, node), name)
    if (existsSync(from)) cpSync(from, join(path, name), { recursive: true })
  }
  return { node, databases, height, path }
}

export function restoreCopy(folder: string, { node, databases, path }: OlderCopy): void {
  for (const name of databases) {
    const to = join(ledgerFolder(folder, node), name)
    rmSync(to, { recursive: true, force: true })
    if (existsSync(join(path, name))) cpSync(join(path, name), to, { recursive: true })
  }
}

/** Removes all databases, leaving only the block files. */
export function removeDatabases(folder: string, nodes: readonly string[]): void {
  for (const node of nodes)
    for (const name of DATABASES) rmSync(join(ledgerFolder(folder, node), name), { recursive: true, force: true })
}

import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { bft } from '@heddle/consensus-bft'
import { raft } from '@heddle/consensus-raft'
import { solo } from '@heddle/consensus-solo'
import { it, onTestFinished } from 'vitest'
import { foundAndCommit } from './founding.ts'

it.each([
  ['solo', solo, [0, 1]],
  ['Raft', raft, [1, 2]],
  ['BFT', bft, [2, 2]],
] as const)(
  'founds a %s channel from bundles and commits across organizations',
  async (_, ordering, orderers) => {
    const folder = await mkdtemp(join(tmpdir(), 'heddle-founding-'))
    onTestFinished(() => rm(folder, { recursive: true }))
    await foundAndCommit({ folder, ordering, orderers })
  },
  180_000,
)

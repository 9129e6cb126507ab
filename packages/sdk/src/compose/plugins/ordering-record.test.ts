import { mkdir, mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { readSetups, writeSetups } from './ordering-record.ts'

it.each([
  ['solo', { pace: { crowd: 4, quiet: 2, longest: 20 } }, { batching: { loadThreshold: 4, idleTimeout: 2, maxDelay: 20 } }],
  ['raft', { founding: 'assured', heartbeat: 50 }, { bootstrap: 'trust', heartbeat: 50 }],
  ['raft', { founding: 'survey' }, { bootstrap: 'probe' }],
  ['raft', { bootstrap: 'blocks' }, { bootstrap: 'probe' }],
  ['raft', { bootstrap: 'trust' }, { bootstrap: 'trust' }],
  ['other', { pace: 3, founding: 'early' }, { pace: 3, founding: 'early' }],
])(
  'reads the options that release 0.3 recorded for %s as %j with their current names',
  async (consensusType, options, expected) => {
    const folder = await mkdtemp(join(tmpdir(), 'heddle-record-'))
    onTestFinished(() => rm(folder, { recursive: true }))
    await mkdir(join(folder, 'public'))
    const setup = { consensusType, name: 'plugin', faultModel: 'crash', orderers: [], nodes: [], services: [] } as const
    await writeSetups(folder, [{ ...setup, reference: { use: 'plugin', options } }])
    expect((await readSetups(folder))[0]!.reference.options).toEqual(expected)
  },
)

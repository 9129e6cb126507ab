import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createNetworkFromFile } from '@heddle/sdk'
import { describe, expect, it, onTestFinished } from 'vitest'
import { root } from './source-tree.ts'

/** Starts a network from a network.yaml with the given ordering options, then stops it. */
async function start(plugin: string, options: string): Promise<void> {
  const folder = await mkdtemp(join(tmpdir(), 'heddle-options-'))
  onTestFinished(() => rm(folder, { recursive: true }))
  const use = JSON.stringify(join(root, `packages/consensus-${plugin}/dist/index.js`))
  const file = join(folder, 'network.yaml')
  await writeFile(
    file,
    `organizations: [Org1]\nstorage: memory\nlog: { level: silent }\nordering: { use: ${use}, options: { ${options} } }\n`,
  )
  await (await createNetworkFromFile(file)).stop()
}

describe.each(['solo', 'raft', 'kafka'])('batching options of %s in network.yaml', (plugin) => {
  const batching = 'batching: { loadThreshold: 4, idleTimeout: 2, maxDelay: 20 }'
  const pace = 'pace: { crowd: 4, quiet: 2, longest: 20 }'

  it('accepts batching', () => start(plugin, batching))

  it('refuses an unknown key', () => expect(start(plugin, pace)).rejects.toMatchObject({ code: 'PLUGIN_BAD_OPTIONS' }))
})

describe('the bootstrap option of raft in network.yaml', () => {
  it('accepts trust', () => start('raft', 'bootstrap: trust'))

  it.each(['founding: assured', 'bootstrap: blocks'])('refuses %s', (options) =>
    expect(start('raft', options)).rejects.toMatchObject({ code: 'PLUGIN_BAD_OPTIONS' }),
  )
})

// A pod gets its keys from a Secret and starts on an empty volume, so its orderer lacks the mark that the channel is new.
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { prepareNetwork, resolveConfig, startNetwork } from '@heddle/sdk'
import { freePorts } from '@heddle/testkit'
import { expect, it, onTestFinished } from 'vitest'

it.each([
  ['solo', 1],
  ['raft', 3],
  ['bft', 4],
])('orderers without the mark begin a channel once its last node has started: %s with %i', async (ordering, count) => {
  const folder = await mkdtemp(join(tmpdir(), 'heddle-first-start-'))
  onTestFinished(() => rm(folder, { recursive: true }))
  const orderers = Array.from({ length: count }, (_, i) => `orderer${i}.orderer`)
  const names = [...orderers, 'peer0.a', 'peer0.b']
  const ports = await freePorts(names.length)
  const nodes = Object.fromEntries(names.map((name, i) => [name, `127.0.0.1:${ports[i]}`]))
  const config = resolveConfig(
    { organizations: ['A', 'B'], ordering, orderers: count, nodes, storage: { folder }, log: { level: 'silent' } },
    { from: 'code', base: import.meta.url },
  )
  await prepareNetwork(config)
  for (const name of orderers) await rm(join(folder, 'nodes', name, 'founded'), { recursive: true })
  await using early = await startNetwork(config, { only: names.slice(0, -1) })
  const status = () => early.orderer(orderers[0]!).status().channels[0]!
  await expect.poll(status).toMatchObject({ recovery: { cause: 'empty', waitingFor: ['peer0.b'] } })
  await using late = await startNetwork(config, { only: ['peer0.b'] })
  await expect.poll(() => late.peer('peer0.b').host.status('main')).toMatchObject({ canCommit: true, findings: [] })
})

import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { loadConfigFile, type Network, prepareNetwork, startNetwork } from '@heddle/sdk'
import { freePorts } from '@heddle/testkit'
import { it } from 'vitest'
import { type Status, until } from './attacks/attacker.fixture.ts'

const PEERS = ['peer0.org1', 'peer1.org1', 'peer2.org1']
const NODES = ['orderer0.orderer', ...PEERS]

it('separately started peers find each other without gossip addresses and elect one leader', async () => {
  const folder = await mkdtemp(join(tmpdir(), 'heddle-gossip-apart-'))
  const running: Network[] = []
  try {
    const ports = await freePorts(NODES.length)
    const definition = {
      organizations: [{ name: 'Org1', peers: PEERS.length }],
      dissemination: fileURLToPath(new URL('../src/index.ts', import.meta.url)),
      storage: { folder: './data' },
      log: { level: 'silent' },
      nodes: Object.fromEntries(NODES.map((name, i) => [name, `127.0.0.1:${ports[i]}`])),
    }
    const file = join(folder, 'network.json')
    await writeFile(file, JSON.stringify(definition))
    const config = await loadConfigFile(file)
    await prepareNetwork(config)
    for (const name of NODES) running.push(await startNetwork(config, { only: [name] }))
    const statuses = (): Status[] =>
      running.flatMap(({ peers }) => peers.map((peer) => peer.status().channels[0]!.dissemination as unknown as Status))
    await until('all know each other', () => statuses().every(({ neighbours }) => neighbours.length === PEERS.length - 1))
    await until('one leads', () => statuses().filter(({ isLeader }) => isLeader).length === 1)
    await until('the mesh is complete', () => statuses().every(({ mesh }) => mesh === PEERS.length - 1))
  } finally {
    for (const network of running.reverse()) await network.stop()
    await rm(folder, { recursive: true })
  }
})

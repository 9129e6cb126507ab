// The commands on a channel whose values Fabric's tools have edited, which drops the lists of nodes.
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import process from 'node:process'
import { AnchorPeers } from '@heddle/api/model'
import { serveConfigured } from '@heddle/fabric'
import { loadConfigFile, startNetwork } from '@heddle/sdk'
import { configEdits } from '@heddle/sdk/admin'
import { freePorts } from '@heddle/testkit'
import { expect, it, onTestFinished } from 'vitest'
import { run } from '../src/program.ts'

const FOREIGN = { host: 'proxy.example.com', port: 443 }

it.each([
  { asked: 'a pruned peer', options: [] },
  { asked: 'an orderer', options: ['--organization', 'Orderer'] },
])('`--addresses` replaces only its own anchor peer when it asks $asked', async ({ options }) => {
  const folder = await mkdtemp(join(tmpdir(), 'heddle-fabric-edits-'))
  onTestFinished(() => rm(folder, { recursive: true }))
  const file = join(folder, 'network.yaml')
  const [orderer, ordererService, peerService, ...ports] = (await freePorts(6)).map((port) => `127.0.0.1:${port}`)
  const heddle = async (...args: string[]) => {
    const printed: unknown[] = []
    await run([...args, '--json', '--config', file], { print() {}, json: (value) => void printed.push(value), log() {} })
    process.exitCode = undefined
    return printed.at(-1)
  }
  /** Runs the network with the peer at an address, publishes that, and returns the anchor peers. */
  const move = async (address: string, afterward: 'edit' | 'stop'): Promise<string[]> => {
    const definition = {
      organizations: ['Buyer'],
      storage: { folder: './data' },
      log: { level: 'silent' },
      nodes: { 'orderer0.orderer': orderer, 'peer0.buyer': address },
      services: { 'orderer0.orderer': ordererService, 'peer0.buyer': peerService },
    }
    await writeFile(file, JSON.stringify(definition))
    await using network = await startNetwork(await loadConfigFile(file))
    await using _services = await serveConfigured(network)
    const [channel, peer] = [network.channel('main'), network.peer('peer0.buyer')]
    if (address !== ports[0]) {
      const updated = await heddle('channel', 'update', '--yes', '--addresses', 'Buyer', ...options)
      expect(updated).toMatchObject({ event: 'updated' })
      await peer.reach('main', (updated as { blockNumber: number }).blockNumber + 1)
    }
    const { anchorPeers } = channel.config.organizations.application[0]!
    if (afterward === 'edit') {
      const value = AnchorPeers.encode({ anchorPeers: [FOREIGN, ...anchorPeers] })
      await channel.update((config) =>
        configEdits.editConfig(config, (root) => {
          root.groups.get('Application')!.groups.get('Buyer')!.values.get('AnchorPeers')!.value = value
        }),
      )
      await peer.snapshots('main').create()
      await peer.snapshots('main').prune()
    }
    return anchorPeers.map(({ host, port }) => `${host}:${port}`)
  }
  await move(ports[0]!, 'stop')
  expect(await move(ports[1]!, 'edit')).toEqual([ports[1]])
  expect(await move(ports[2]!, 'stop')).toEqual([ports[2], 'proxy.example.com:443'])
})

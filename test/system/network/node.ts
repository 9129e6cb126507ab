// Runs some nodes of a network: `node.ts CONFIG NODE...`. It answers requests on standard input, one JSON line each.

import process from 'node:process'
import { createInterface } from 'node:readline'
import { serveConfigured } from '@heddle/fabric'
import { loadConfigFile, type Peer, startNetwork } from '@heddle/sdk'
import type { NodeRequest, NodeResponse } from './protocol.ts'

const [config, ...only] = process.argv.slice(2)
const respond = (response: NodeResponse): boolean => process.stdout.write(`${JSON.stringify(response)}\n`)

try {
  const network = await startNetwork(await loadConfigFile(config!), { only })
  await serveConfigured(network)
  respond({ id: 0, started: true })
  for await (const line of createInterface({ input: process.stdin })) {
    const request = JSON.parse(line) as NodeRequest
    const { id } = request
    if (request.op === 'stop') {
      await network.stop()
      respond({ id })
      break
    }
    const [peer] = network.peers
    if (request.op === 'heights')
      respond({ id, heights: network.orderers.map((orderer) => orderer.height(request.channel) ?? 0) })
    else if (peer === undefined) respond({ id, error: 'this process has no peer' })
    else if (request.op === 'reach') {
      await Promise.all(network.peers.map((each) => each.reach(request.channel, request.height)))
      respond({ id, height: peer.height(request.channel) })
    } else respond({ id, state: await stateOf(peer, request.channel) })
  }
} catch (error) {
  const { code, message } = error as Error & { code?: string }
  respond({ id: 0, error: `${code ?? ''} ${message}` })
  process.exitCode = 1
}

async function stateOf(peer: Peer, channel: string) {
  const transactions: [string, number][] = []
  const height = peer.height(channel)
  for await (const block of peer.blocks(channel)) {
    if (block.number >= height) break
    const flags = block.metadataAt(2)
    for (let i = 0; i < block.data.length; i++) transactions.push([block.envelope(i).txId, flags[i]!])
  }
  return { height, commitHash: peer.commitHash(channel), contentHash: await peer.contentHash(channel), transactions }
}

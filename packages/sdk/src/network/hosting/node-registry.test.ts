import { expect, it } from 'vitest'
import { NodeRegistry } from './node-registry.ts'

it('takes the channel config from the most advanced node, since a peer may be rebuilding its ledger', () => {
  const nodes = new NodeRegistry()
  const peer = (sequence: number) => ({ node: { alive: true, channel: () => ({ running: true, config: { sequence } }) } })
  const orderer = (sequence: number) => ({ host: () => ({ config: { sequence } }) })
  nodes.peers.set('lost', peer(0) as never)
  nodes.peers.set('whole', peer(1) as never)
  expect(nodes.latestConfig('main')).toEqual({ sequence: 1 })
  nodes.orderers.set('orderer', orderer(2) as never)
  expect(nodes.latestConfig('main')).toEqual({ sequence: 2 })
  expect(new NodeRegistry().latestConfig('main')).toBeUndefined()
})

import { expect, it } from 'vitest'
import { capabilityProblem } from './capability-problem.ts'
import type { ChannelNode } from './channel-status.ts'

const ready = { mspId: 'A', role: 'peer', height: 1, isLeader: false, expiresAt: undefined, problem: undefined } as const

it.each<[Partial<ChannelNode>, RegExp | undefined, RegExp | undefined]>([
  [{}, undefined, undefined],
  [{ pluginCapability: undefined }, /^other would halt/, undefined],
  [{ pluginCapability: 'ANOTHER' }, /^other would halt/, undefined],
  [{ height: undefined, pluginCapability: undefined }, /^other did not respond/, undefined],
  [{ isSharedWithFabric: true }, /shared with Fabric at other/, /shared with Fabric at other/],
])('for a node with %j, the problem is %s, and with force %s', (change, ...expected) => {
  const nodes = ['self', 'other'].map((name) => ({ ...ready, name, pluginCapability: 'NEW', ...(name === 'other' && change) }))
  expect([false, true].map((isForced) => capabilityProblem(nodes, 'NEW', isForced))).toEqual(
    expected.map((pattern) => pattern && expect.stringMatching(pattern)),
  )
})

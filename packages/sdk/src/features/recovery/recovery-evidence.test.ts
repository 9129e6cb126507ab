import { expect, it } from 'vitest'
import { expandLost } from './recovery-evidence.ts'

it('takes @MSPID for all nodes of that organization, whatever their names are', () => {
  const mspIds: Record<string, string> = { 'peer0.a': 'AMSP', 'peer0.a@BMSP': 'BMSP', ghost: 'BMSP', 'peer0.c': 'CMSP' }
  const deps = { nodes: () => Object.keys(mspIds), mspIdOf: (node: string) => mspIds[node] }
  expect(expandLost(deps, ['@BMSP', 'peer0.c'])).toEqual(['peer0.a@BMSP', 'ghost', 'peer0.c'])
})

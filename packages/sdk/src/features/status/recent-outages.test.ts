import { expect, it } from 'vitest'
import type { ObservedNode } from './channel-status.ts'
import { OBSERVATION_LIFETIME_MS } from './limits.ts'
import { RecentOutages } from './recent-outages.ts'

const up = (name: string, ...unreachable: string[]) => ({ name, height: 1, unreachable }) as unknown as ObservedNode
const down = (name: string) => ({ name, height: undefined }) as ObservedNode

it('takes no report from the time of an outage for a partition, but believes one that lasts', () => {
  const outages = new RecentOutages()
  const reports = (now: number, ...nodes: ObservedNode[]) => outages.discount(nodes, now).map(({ unreachable }) => unreachable)
  expect(reports(0, up('a', 'b', 'c'), down('b'), up('c'))).toEqual([['b', 'c'], undefined, []])
  const back = [up('a', 'b', 'c'), up('b', 'a'), up('c')]
  expect(reports(1, ...back)).toEqual([['c'], undefined, []])
  expect(reports(OBSERVATION_LIFETIME_MS, ...back)).toEqual([['b', 'c'], ['a'], []])
})

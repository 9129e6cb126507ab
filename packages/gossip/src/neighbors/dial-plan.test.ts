import { seededRandom } from '@heddle/api/utilities'
import { expect, it } from 'vitest'
import { addressOf, DialPlan } from './dial-plan.ts'

const LIMITS = { own: 3, others: 1, parallel: 2, backoff: { min: 100, max: 1_000 }, addresses: 5 }
const plan = (): DialPlan => new DialPlan('Org1', LIMITS, seededRandom('dials'))

it('dials up to the target number of neighbors, with bounded concurrency', () => {
  const dials = plan()
  for (let i = 0; i < 5; i++) dials.add(`/a${i}`, 'bootstrap', { mspId: 'Org1' })
  const first = dials.due(0, [])
  expect(first).toHaveLength(2)
  expect(dials.due(0, [])).toEqual([])
  for (const [i, address] of first.entries()) dials.succeeded(address, { peer: `p${i}`, mspId: 'Org1' })
  const connected = first.map((_, i) => ({ peer: `p${i}`, mspId: 'Org1' }))
  expect(dials.due(1, connected)).toHaveLength(1)
})

it('dials its own organization first, and a few peers of others', () => {
  const dials = plan()
  dials.add('/other0', 'exchange', { mspId: 'Org2' })
  dials.add('/other1', 'exchange', { mspId: 'Org2' })
  dials.add('/own', 'exchange', { mspId: 'Org1' })
  const due = dials.due(0, [])
  expect(due[0]).toBe('/own')
  expect(due).toHaveLength(2)
})

it('backs off exponentially from a failing address, up to the maximum', () => {
  const dials = plan()
  dials.add('/a', 'bootstrap')
  let now = 0
  const waits: number[] = []
  for (let i = 0; i < 8; i++) {
    expect(dials.due(now, [])).toEqual(['/a'])
    dials.failed('/a', now)
    const at = dials.wakeAt(now)!
    expect(dials.due(at - 1, [])).toEqual([])
    waits.push(at - now)
    now = at
  }
  expect(waits[0]).toBeLessThanOrEqual(100)
  expect(Math.max(...waits)).toBeLessThanOrEqual(1_000)
  expect(waits.at(-1)).toBeGreaterThanOrEqual(500)
})

it('bounds the known addresses and never evicts a configured one', () => {
  const dials = plan()
  for (let i = 0; i < 3; i++) dials.add(`/written${i}`, 'bootstrap')
  for (let i = 0; i < 100; i++) dials.add(`/exchanged${i}`, 'exchange')
  expect(dials.size).toBe(5)
  const all = new Set<string>()
  for (let round = 0; round < 10; round++)
    for (const address of dials.due(round * 10_000, [])) {
      all.add(address)
      dials.failed(address, round * 10_000)
    }
  expect([...all]).toEqual(expect.arrayContaining(['/written0', '/written1', '/written2']))
})

it('does not redial itself or a connected peer', () => {
  const dials = plan()
  dials.add('/me', 'bootstrap')
  expect(dials.due(0, [])).toEqual(['/me'])
  dials.markSelf('/me')
  dials.add('/me', 'bootstrap')
  expect(dials.size).toBe(0)
  dials.add('/friend', 'exchange', { mspId: 'Org1', peer: 'p' })
  expect(dials.due(0, [{ peer: 'p', mspId: 'Org1' }])).toEqual([])
  expect(dials.hasUntried([{ peer: 'p', mspId: 'Org1' }])).toBe(false)
  expect(dials.hasUntried([])).toBe(true)
})

it('formats anchor peers as multiaddrs', () => {
  expect(addressOf({ host: 'peer0.example.com', port: 7051 })).toBe('/dns/peer0.example.com/tcp/7051')
  expect(addressOf({ host: '10.0.0.1', port: 1 })).toBe('/ip4/10.0.0.1/tcp/1')
  expect(addressOf({ host: '::1', port: 1 })).toBe('/ip6/::1/tcp/1')
})

it('warns once about an unreachable bootstrap address, and again after it had recovered', () => {
  const dials = plan()
  dials.add('/written', 'bootstrap')
  dials.add('/heard', 'exchange')
  const fail = (address: string, times: number): number =>
    Array.from({ length: times }, (_, i) => dials.failed(address, i)).filter((isTold) => isTold).length
  expect([fail('/heard', 100), fail('/written', 7), fail('/written', 100)]).toEqual([0, 0, 1])
  dials.succeeded('/written', { peer: 'p', mspId: 'Org1' })
  expect(fail('/written', 10)).toBe(1)
})

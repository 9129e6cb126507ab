// Runs random trees of calls on a network, and compares what they return, commit and emit with a plain sequential model.
import { contractReference } from '@heddle/contract'
import type { Network } from '@heddle/sdk'
import fc from 'fast-check'
import { expect } from 'vitest'
import type interpreter from './interpreter.fixture.ts'
import { type Call, IDS, NAMES, type Name, proxy, type Step } from './interpreter.fixture.ts'

interface Store {
  items: Record<string, { rank: number; code?: number | undefined }>
  secrets: Record<string, number>
  total: number
  events: number[]
}
type World = Record<Name, Store>

const id = fc.constantFrom(...IDS)
const rank = fc.integer({ min: 1, max: 9 })

/** A contract calls only those after it, so there is no cycle. */
function stepsOf(name: Name): fc.Arbitrary<Step[]> {
  const code = fc.option(fc.constantFrom(1, 2, 3), { nil: undefined, freq: 2 })
  const kinds: fc.WeightedArbitrary<Step>[] = [
    { weight: 8, arbitrary: fc.record({ op: fc.constant('put' as const), id, rank, code }) },
    { weight: 4, arbitrary: fc.record({ op: fc.constantFrom('delete' as const, 'forget' as const), id }) },
    { weight: 3, arbitrary: fc.record({ op: fc.constant('hide' as const), id, rank }) },
    { weight: 8, arbitrary: fc.record({ op: fc.constantFrom('add' as const, 'emit' as const), rank }) },
    { weight: 6, arbitrary: fc.constant({ op: 'look' }) },
  ]
  const refusal = fc.oneof(fc.record({ op: fc.constant('refuse' as const), rank }), fc.constant({ op: 'crash' as const }))
  if (name !== NAMES[0]) kinds.push({ weight: 3, arbitrary: refusal })
  const callees = NAMES.slice(NAMES.indexOf(name) + 1).map((to) =>
    fc.record<Call>({
      to: fc.constant(to),
      style: fc.constantFrom('typed', 'typed', 'stub', 'proxy'),
      isDismissed: fc.constantFrom(true, true, true, false),
      steps: stepsOf(to),
    }),
  )
  if (callees.length > 0) {
    const calls = fc.array(fc.oneof(...callees), { minLength: 1, maxLength: 3 })
    const arbitrary = fc.record({ op: fc.constant('calls' as const), isParallel: fc.boolean(), calls })
    kinds.push({ weight: name === NAMES[0] ? 40 : 8, arbitrary })
  }
  return fc.array(fc.oneof(...kinds), { minLength: 1, maxLength: 4 })
}

function look({ items, secrets, total }: Store): string {
  const ids = Object.keys(items).sort()
  const ranked = ids.toSorted((one, other) => items[one]!.rank - items[other]!.rank)
  const hidden = IDS.flatMap((id) => (id in secrets ? id + secrets[id] : []))
  return [ids.map((id) => id + items[id]!.rank), ranked, hidden, total].join(' ')
}

/** Returns the log of a call and changes the world, or returns undefined and changes nothing. */
function run(world: World, name: Name, steps: readonly Step[]): string[] | undefined {
  const changed = structuredClone(world)
  const log: string[] = []
  for (const step of steps) {
    const store = changed[name]
    if (step.op === 'put') {
      const isTaken = Object.entries(store.items).some(([id, { code }]) => id !== step.id && code === step.code)
      if (step.code !== undefined && isTaken) return undefined
      store.items[step.id] = step
    }
    if (step.op === 'delete') delete store.items[step.id]
    if (step.op === 'hide') store.secrets[step.id] = step.rank
    if (step.op === 'forget') delete store.secrets[step.id]
    if (step.op === 'add') store.total += step.rank
    if (step.op === 'emit') store.events.push(step.rank)
    if (step.op === 'look') log.push(look(store))
    if (step.op === 'refuse' || step.op === 'crash') return undefined
    for (const { to, steps, isDismissed } of step.op === 'calls' ? step.calls : []) {
      const result = run(changed, to, steps)
      if (result === undefined && !isDismissed) return undefined
      log.push(...(result ?? ['refused']))
    }
  }
  Object.assign(world, changed)
  return log
}

/** @param code says where the code of the interpreter is */
export function interpreters<Code extends object>(code: (name: Name) => Code) {
  const collections = [{ name: 'secrets', policy: "OR('Org1MSP.member')" }]
  return Object.fromEntries<(Code & { collections: typeof collections }) | { chaincode: typeof proxy; runtime: string }>([
    ...NAMES.map((name) => [name, { ...code(name), collections }] as const),
    ...NAMES.slice(1).map((name) => [`to-${name}`, { chaincode: proxy, runtime: 'inline' }] as const),
  ])
}

export async function checkCallTrees(network: Network, seed: number, numRuns: number): Promise<void> {
  const gateway = network.gateway('Org1')
  const client = (name: Name) => gateway.contract(contractReference<typeof interpreter, string>(name))
  const empty = (): Store => ({ items: {}, secrets: {}, total: 0, events: [] })
  const world = Object.fromEntries(NAMES.map((name) => [name, empty()])) as World
  let committed = 0
  // Each transaction builds on the state of those before it, so a failing one could not be shrunk.
  for (const steps of fc.sample(stepsOf('a'), { seed, numRuns: process.env.HEDDLE_TEST_FULL ? 20 * numRuns : numRuns })) {
    const expected = run(world, 'a', steps)
    const context = `seed ${seed}: ${JSON.stringify(steps)}`
    const result = await client('a')
      .submit.run(steps)
      .catch((error) => expect(error.message, context).toMatch(/Refused|NotUnique|a bug/))
    expect(Array.isArray(result) ? result : undefined, context).toEqual(expected)
    if (expected !== undefined) committed++
    for (const name of NAMES) {
      const seen = await client(name).raw.evaluate('run', '[{"op":"look"}]')
      expect(JSON.parse(String(seen)), `${name} after ${context}`).toEqual([look(world[name])])
    }
  }
  expect(committed).toBeGreaterThan(numRuns / 3)
  for (const name of NAMES) {
    await client(name).submit.run([{ op: 'emit', rank: 0 }])
    const events: number[] = []
    for await (const { payload } of client(name).events({ startBlock: 0 })) {
      if (payload === 0) break
      events.push(payload)
    }
    expect(events, `the events of ${name} with seed ${seed}`).toEqual(world[name].events)
  }
}

// Runs random programs with marked secrets on default settings, while peers go down. Then it searches everything that an outsider of each
// secret has received, logged or stored, and each error that its client has got.

import { hash } from 'node:crypto'
import { fileURLToPath } from 'node:url'
import { inspect } from 'node:util'
import { canonicalJson } from '@heddle/contract'
import fc from 'fast-check'
import { expect, it, onTestFinished } from 'vitest'
import { isFull, keepsFolders, seedRange } from '../support/settings.ts'
import { ORDERER, PrivateNetwork } from './private-network.ts'
import contract, { type Step, TABLES, USES } from './secrets-contract.ts'

const ORGANIZATIONS = ['Org1', 'Org2', 'Org3']
const PAIR = ['Org1', 'Org2']
const CALLS = 240
const CALLS_PER_OUTAGE = 40

const step = fc.record({
  op: fc.oneof(fc.constant('put' as const), fc.constantFrom(...USES)),
  id: fc.constantFrom('a', 'b', 'c'),
  // Most calls stay in one table, because a call that mixes them can rarely be endorsed.
  table: fc.option(fc.constantFrom(...TABLES), { freq: 2, nil: undefined }),
})
const call = fc.record({
  caller: fc.constantFrom(...ORGANIZATIONS),
  table: fc.constantFrom(...TABLES),
  others: fc.subarray(ORGANIZATIONS, { maxLength: 2 }),
  steps: fc.array(step, { minLength: 1, maxLength: 2 }),
  isEvaluated: fc.constantFrom(false, false, false, true),
})

it.for(seedRange(isFull ? 5 : 1))('no outsider gets a secret or its unsalted hash, with seed %i', async (seed) => {
  const net = await PrivateNetwork.create(false, {
    debug: { traces: true },
    chaincodes: {
      secrets: {
        module: fileURLToPath(new URL('./secrets-contract.ts', import.meta.url)),
        collections: [{ name: 'pair', policy: "OR('Org1MSP.member', 'Org2MSP.member')" }],
      },
    },
  })
  onTestFinished(() => net.close(keepsFolders))
  await net.open()
  const secrets: { record: { id: string }; marker: string; audience: readonly string[]; isCommitted: boolean }[] = []
  /** By organization, all that its client has been told. */
  const told = new Map(ORGANIZATIONS.map((name) => [name, '']))
  const committedTables = new Set<string>()
  let down: string[] = []

  for (const [i, { caller, table, others, steps: drawn, isEvaluated }] of fc.sample(call, { seed, numRuns: CALLS }).entries()) {
    if (i % CALLS_PER_OUTAGE === 0) {
      await net.start(...down)
      await net.settled()
      down = i % (2 * CALLS_PER_OUTAGE) === 0 ? [] : net.of(ORGANIZATIONS[(seed + i / CALLS_PER_OUTAGE) % 3]!)
      await net.kill(...down)
    }
    if (down.includes(net.of(caller)[0]!)) continue
    const steps = drawn.map((each): Step => ({ ...each, table: each.table ?? table }))
    const parties = [...new Set([caller, ...others])]
    const own = steps
      .filter(({ op }) => op === 'put')
      .map(({ id, table }, j) => {
        const marker = hash('sha256', `${seed} ${i} ${j}`, 'base64url').slice(0, 32)
        const record = { id, marker, parties: parties.map((name) => `${name}MSP`) }
        // A caller knows its own secret, even if it may not write to the table.
        return { record, marker, table, audience: { shared: [caller, ...PAIR], own: [caller], party: parties }[table] }
      })
    const client = net.network.gateway(caller).contract(contract)
    const options = own.length === 0 ? {} : { transient: { secrets: own.map(({ record }) => record) } }
    const running = isEvaluated
      ? client.newProposal.run(steps, options).evaluate().then(textOf)
      : client.submit.run(steps, options)
    const [outcome] = await Promise.allSettled([running])
    told.set(caller, told.get(caller) + inspect(outcome, { depth: null, maxStringLength: null, showHidden: true }))
    const isCommitted = outcome.status === 'fulfilled' && !isEvaluated
    for (const each of own) secrets.push({ ...each, isCommitted })
    if (isCommitted) for (const { table } of own) committedTables.add(table)
  }
  await net.start(...down)
  await net.settled()

  expect([...committedTables].sort()).toEqual(TABLES.toSorted())
  const searchers = new Map(
    await Promise.all([ORDERER, ...net.peers].map(async (node) => [node, await net.searcher(node)] as const)),
  )
  const placesOfMembers = new Set<string>()
  for (const { record, marker, audience, isCommitted } of secrets) {
    const hashes = [record, { ...record, id: `${record.id}-copy` }].map((each) => hash('sha256', canonicalJson(each), 'buffer'))
    const outsiders = ORGANIZATIONS.filter((name) => !audience.includes(name))
    for (const name of outsiders) expect(told.get(name), `the client of ${name}`).not.toContain(marker)
    for (const node of [ORDERER, ...outsiders.flatMap((name) => net.of(name))])
      for (const needle of [marker, ...hashes]) expect(searchers.get(node)!(needle), `${node} has ${marker}`).toEqual([])
    if (isCommitted)
      for (const node of audience.flatMap((name) => net.of(name)))
        for (const place of searchers.get(node)!(marker)) placesOfMembers.add(place)
  }
  // The search would be worthless if it did not find the secrets where they belong. No log may have one.
  expect([...placesOfMembers].sort()).toEqual(['files', 'messages'])
})

const textOf = (bytes: Uint8Array): string => Buffer.from(bytes).toString()

import { Config, ConfigUpdate } from '@heddle/api/model'
import { createNetwork, type Network } from '@heddle/sdk'
import { configEdits } from '@heddle/sdk/admin'
import { computeConfigUpdate, hostOf } from '@heddle/sdk/host'
import type { MigrationUpdate } from '@heddle/sdk/types'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { migrationFileText, parseMigrationFile } from '../features/migration/steps/migration-file.ts'
import { reviewUpdate } from './review.ts'

let network: Network
const current = () => network.channel('main').config
const copy = () => Config.decode(Config.encode(current().config))
const updateOf = (edited: Config) => computeConfigUpdate('main', current().config, edited)

beforeAll(async () => {
  network = await createNetwork({ organizations: ['Org1', 'Org2'], base: import.meta.url })
})

afterAll(async () => {
  await network.stop()
})

async function throughFile(updates: readonly MigrationUpdate[], channel = 'main') {
  return parseMigrationFile(migrationFileText([{ channel, updates }]), 'migration.yaml')[0]!.updates
}

/** Returns an update that writes the MSP of Org2 as it is, at a later version. */
function rewriteMsp(ahead: number): Uint8Array {
  const mspOf = (group: Config['channelGroup']) => group!.groups.get('Application')!.groups.get('Org2')!.values.get('MSP')!
  const edited = copy()
  const { modPolicy } = mspOf(edited.channelGroup)
  mspOf(edited.channelGroup).modPolicy = 'Other'
  const update = updateOf(edited)
  Object.assign(mspOf(update.writeSet), { modPolicy, version: ahead })
  return ConfigUpdate.encode(update)
}

describe('a migration file', () => {
  it('holds every step that a migration plans', async () => {
    const channel = network.channel('main')
    const seen = new Set<string>()
    for (const target of [
      { ordering: 'bft', orderers: { organization: 'Neo', nodes: 4 } },
      { ordering: 'raft', orderers: { organization: 'Neo', nodes: 1 }, allowWeakerFaultModel: true },
    ]) {
      const { plan } = await channel.migrate(target)
      for (const { step } of await throughFile(plan.updates)) seen.add(step)
    }
    expect(seen.size).toBe(6)
  })

  it('is refused if a step could later undo a revocation', async () => {
    for (const step of ['abort', 'add-organizations'] as const)
      await expect(throughFile([{ step, update: rewriteMsp(2), signatures: [] }])).rejects.toThrow(
        `step ${step} writes /Channel/Application/Org2/MSP`,
      )
  })

  it('is refused if it repeats a step, has no precondition, or is for another channel', async () => {
    const step = (await network.channel('main').migrate({ ordering: 'solo', orderers: 1, dryRun: true })).plan.updates[0]!
    expect(await throughFile([step])).toHaveLength(1)
    await expect(throughFile([step, step])).rejects.toThrow('out of place')
    const unbound = ConfigUpdate.encode({ ...ConfigUpdate.decode(step.update), isolatedData: new Map() })
    await expect(throughFile([{ ...step, update: unbound }])).rejects.toThrow('does not say what it replaces')
    await expect(throughFile([step], 'other')).rejects.toThrow('for another channel')
  })
})

describe('the review of an update', () => {
  it('names an element that is written without a change', async () => {
    const { text } = await reviewUpdate(
      '',
      { update: rewriteMsp(1), signatures: [] },
      current(),
      hostOf(network).identityProvider,
    )
    expect(text).toContain('! /Channel/Application/Org2/MSP is written without a change')
  })

  it('names a removal that cannot be compared with the ledger', async () => {
    const update = updateOf(configEdits.removeOrganization(copy(), 'application', 'Org2'))
    const { policies } = update.writeSet!.groups.get('Application')!
    // Another kind of element with the same name must not hide it.
    policies.set('Org2', copy().channelGroup!.policies.get('Readers')!)
    for (const set of [update.readSet!, update.writeSet!]) set.groups.get('Application')!.version++
    const review = async (known = false) =>
      (
        await reviewUpdate(
          '',
          { update: ConfigUpdate.encode(update), signatures: [] },
          known ? current() : undefined,
          hostOf(network).identityProvider,
        )
      ).text
    expect(await review()).toMatch(/unverified.*! \/Channel\/Application keeps only group Org1, (?!.*group Org2)/s)
    expect(await review(true)).toMatch(/unverified.*! \/Channel\/Application loses the group Org2/s)
  })
})

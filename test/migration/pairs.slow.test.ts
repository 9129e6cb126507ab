// @module-tag extended

import { expect, test } from 'vitest'
import jolteon from '../../examples/byzantine-ordering/src/jolteon.ts'
import simplex from '../../examples/byzantine-ordering/src/simplex.ts'
import { isFull } from '../system/support/settings.ts'
import { dataFolder, expectIntact, Load, SETUPS, type SetupName, typeOf } from './migration.fixture.ts'

const names = Object.keys(SETUPS) as SetupName[]
// Each test migrates back too, so half of the pairs cover both directions.
const pairs = names.flatMap((from, i) => names.filter((_, j) => (isFull ? j !== i : j > i)).map((to) => [from, to] as const))

test.each(pairs)('migrates from %s to %s under load, restarts, and migrates back', async (from, to) => {
  const start = dataFolder()
  const keys: string[] = []
  for (const [source, target] of [
    [from, to],
    [to, from],
  ] as const) {
    const network = await start(SETUPS[source])
    const channel = network.channel('main')
    const load = new Load(network)
    await load.advance()
    const { plan, handoverBlock, writePauseMs } = await channel.migrate({ ...SETUPS[target], allowWeakerFaultModel: true })
    await load.advance()
    await load.stop()
    keys.push(...load.acknowledged)

    expect(plan.steps).toEqual(['enter-maintenance', 'hand-over', 'leave-maintenance'])
    expect(writePauseMs).toBeGreaterThan(0)
    expect(handoverBlock).toBeLessThan(channel.height - 2)
    expect(channel.config.ordering).toMatchObject({ consensusType: typeOf(target), maintenance: false })
    expect(network.orderers).toHaveLength(SETUPS[target].orderers)
    await expectIntact(network, keys)
    await network.stop()
  }
  await expectIntact(await start(SETUPS[from]), keys)
})

test('returns to each plugin without a restart', async () => {
  const network = await dataFolder()(SETUPS.solo)
  const load = new Load(network)
  for (const name of [...names, ...names, 'solo' as const].slice(1)) {
    await load.advance()
    await network.channel('main').migrate({ ...SETUPS[name], allowWeakerFaultModel: true })
  }
  await load.advance()
  await load.stop()
  await expectIntact(network, load.acknowledged)
})

test.each([simplex, jolteon])(
  'a live ledger migrates from QBFT to the chained $name, restarts, and migrates back',
  async (ordering) => {
    const start = dataFolder()
    const keys: string[] = []
    for (const [source, target] of [
      [SETUPS.bft.ordering, ordering],
      [ordering, SETUPS.bft.ordering],
    ] as const) {
      const network = await start({ ordering: source, orderers: 4 })
      const load = new Load(network)
      await load.advance()
      await network.channel('main').migrate({ ordering: target, orderers: 4 })
      // These are enough blocks to end a span.
      await load.advance(70)
      await load.stop()
      keys.push(...load.acknowledged)
      await expectIntact(network, keys)
      await network.stop()
    }
  },
)

import assert from 'node:assert/strict'
import type { Service } from '@heddle/core/plugin/service'
import type { Plugin } from '@heddle/core/plugin/utilities'
import { NotTested, type Rules, registerSuite, type TestApi } from '../test-api.ts'
import type { Fixture, Target } from './fixture.ts'
import { CHANNEL, TestNetwork } from './test-network.ts'

/** Runs a network in which `change` has modified each service, and rejects as soon as `change` reports an error. */
async function observe(
  fixture: Fixture,
  plugin: Plugin<'service', never>,
  change: (service: Service, fail: (error: unknown) => void) => Partial<Service>,
): Promise<TestNetwork> {
  const failure = Promise.withResolvers<never>()
  const create: typeof plugin.create = async (...args) => {
    const service = await plugin.create(...args)
    const changes = change(service, failure.reject)
    const get = (_: Service, key: keyof Service): unknown => changes[key] ?? service[key]?.bind?.(service)
    return new Proxy({} as Service, { get })
  }
  const run = async (): Promise<TestNetwork> => {
    const test = await TestNetwork.start(fixture, { ...plugin, create }, 1, false)
    await test.write()
    await test.conflict()
    await test.network.channel(CHANNEL).setBatchSize({ maxMessageCount: 2 })
    await test.verify()
    return test
  }
  return Promise.race([run(), failure.promise])
}

const rules = (plugin: Plugin<'service', never>): Rules<Fixture> => ({
  'stop is idempotent and safe before start': async (fixture) => {
    const service = await fixture.create(plugin, fixture.contexts('peer', ['peer0.org1'])[0]!)
    await service.stop()
    await service.stop()
  },

  'handles config blocks, deletions and invalid transactions, also when each block is delivered twice': async (fixture) => {
    await observe(fixture, plugin, (service, fail) => {
      if (service.onCommit === undefined) fail(new NotTested('the service has no onCommit'))
      return {
        async onCommit(event, signal) {
          try {
            await service.onCommit?.(event, signal)
            await service.onCommit?.(event, signal)
          } catch (error) {
            fail(error)
          }
        },
      }
    })
  },

  'returns its status as plain data': async (fixture) => {
    const { network } = await observe(fixture, plugin, () => ({}))
    for (const { details } of network.peers[0]!.status().services) assert.deepEqual(structuredClone(details), { ...details })
  },
})

/** Registers the conformance tests of a service plugin. */
export function service(api: TestApi, { plugin, open, suite }: Target<'service'>): void {
  const name = `Service: ${suite.name}`
  registerSuite(api, { name, rules: rules(plugin), create: open, dispose: (fixture) => fixture.dispose() }, suite)
}

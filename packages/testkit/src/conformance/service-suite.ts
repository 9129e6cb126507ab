import assert from 'node:assert/strict'
import type { Service, ServiceEvent } from '@heddle/api/service'
import type { Plugin } from '@heddle/api/utilities'
import { NotApplicable, needs, type Rules, registerSuite, type TestApi } from '../test-api.ts'
import type { Fixture, Target } from './fixture.ts'
import { CHANNEL, TestNetwork } from './test-network.ts'

const NO_ON_COMMIT = 'the service has no onCommit'

/** Runs a network in which `change` has modified each service, and rejects as soon as `change` reports an error. */
async function observe(
  fixture: Fixture,
  plugin: Plugin<'service', never>,
  change: (service: Service, fail: (error: unknown) => void, peer: string) => Partial<Service>,
): Promise<TestNetwork> {
  const failure = Promise.withResolvers<never>()
  const create: typeof plugin.create = async (...args) => {
    const service = await plugin.create(...args)
    const changes = change(service, failure.reject, args[0].node)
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

/** One run of a service on a peer, with its contents around each block. */
interface Run {
  readonly service: Service
  readonly steps: { readonly event: ServiceEvent; readonly before: unknown; readonly after: unknown }[]
  read(): Promise<unknown>
}

/** Runs a network, and records the runs of the service on one peer. */
async function record(fixture: Fixture, { plugin, contents }: Target<'service'>): Promise<[TestNetwork, Run[]]> {
  const runs: Run[] = []
  const test = await observe(fixture, plugin, (service, fail, peer) => {
    if (service.onCommit === undefined) fail(new NotApplicable(NO_ON_COMMIT))
    const run: Run = { service, steps: [], read: async () => structuredClone(await contents!(service, peer)) }
    if (peer === 'peer0.org1') runs.push(run)
    return {
      async onCommit(event, signal) {
        const before = await run.read()
        await service.onCommit?.(event, signal)
        run.steps[event.block.number] = { event, before, after: await run.read() }
      },
    }
  })
  return [test, runs]
}

const contentRules = (target: Target<'service'>): Rules<Fixture> => ({
  'its contents follow the blocks, also when one is repeated or delivery resumes at an earlier one': needs(
    'contents',
    async (fixture) => {
      const [, [run]] = await record(fixture, target)
      const { service, steps, read } = run!
      const { signal } = new AbortController()
      const last = steps.at(-1)!
      assert.notDeepEqual(last.after, steps[0]!.before, 'the blocks did not change the contents')
      await service.onCommit!(last.event, signal)
      assert.deepEqual(await read(), last.after, 'a repeated block changed the contents')
      for (let next = steps.length - 1; next >= 0; next--) {
        const wanted = await service.onResume?.({ channel: CHANNEL, ledger: last.event.ledger, next }, signal)
        for (const { event, after } of steps.slice(Math.min(wanted ?? next, next))) {
          await service.onCommit!(event, signal)
          // Without onResume a service cannot know that later blocks may have been reverted.
          if (event === last.event || (service.onResume !== undefined && event.block.number >= next))
            assert.deepEqual(await read(), after, `the contents at block ${event.block.number} differ after resuming at ${next}`)
        }
      }
    },
  ),

  'keeps channels apart': needs('contents', async (fixture) => {
    const [, [run]] = await record(fixture, target)
    const { service, steps, read } = run!
    const { signal } = new AbortController()
    const deliver = async (channel: string, count: number): Promise<unknown> => {
      await service.onResume?.({ channel, ledger: steps[0]!.event.ledger, next: 0 }, signal)
      for (const { event } of steps.slice(0, count)) await service.onCommit!({ ...event, channel }, signal)
      return read()
    }
    assert.deepEqual(
      await deliver('other', steps.length - 2),
      await deliver(CHANNEL, steps.length),
      'another channel changed the contents',
    )
  }),

  'keeps or rebuilds its contents when the peer restarts': needs('contents', async (fixture) => {
    const [test, runs] = await record(fixture, target)
    const { steps } = runs[0]!
    await test.restartNodes()
    await test.write(1)
    await test.verify()
    assert.deepEqual(runs.at(-1)!.steps[steps.length]!.before, steps.at(-1)!.after)
  }),
})

const rules = (plugin: Plugin<'service', never>): Rules<Fixture> => ({
  'stop is idempotent and safe before start': async (fixture) => {
    const service = await fixture.create(plugin, fixture.contexts('peer', ['peer0.org1'])[0]!)
    await service.stop()
    await service.stop()
  },

  'handles config blocks, deletions and invalid transactions, also when each block is delivered twice': async (fixture) => {
    await observe(fixture, plugin, (service, fail) => {
      if (service.onCommit === undefined) fail(new NotApplicable(NO_ON_COMMIT))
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
    const { network } = await observe(fixture, plugin, (service, fail) => {
      if (service.status === undefined) fail(new NotApplicable('the service has no status'))
      return {}
    })
    for (const { details } of network.peers[0]!.status().services) assert.deepEqual(structuredClone(details), { ...details })
  },
})

/** Registers the conformance tests of a service plugin. */
export function service(api: TestApi, target: Target<'service'>): void {
  const { plugin, open, contents, suite } = target
  const name = `Service: ${suite.name}`
  registerSuite(
    api,
    {
      name,
      rules: { ...rules(plugin), ...contentRules(target) },
      features: () => ({ contents }),
      create: open,
      dispose: (fixture) => fixture.dispose(),
    },
    suite,
  )
}

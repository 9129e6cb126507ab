import { execFileSync } from 'node:child_process'
import process from 'node:process'
import { fileURLToPath } from 'node:url'
import { expect, it } from 'vitest'

const CHILD = fileURLToPath(new URL('./loaded-modules.fixture.ts', import.meta.url))

/** Returns the URLs of all modules that an orderer with this plugin has loaded after startup. */
function loadedBy(ordering: string): string[] {
  const env = { ...process.env, HEDDLE_KAFKA_BROKERS: '' }
  return JSON.parse(
    execFileSync(process.execPath, ['--experimental-transform-types', '--no-warnings', CHILD, ordering], {
      encoding: 'utf8',
      env,
    })
      .trim()
      .split('\n')
      .at(-1)!,
  ) as string[]
}

const clientIn = (urls: readonly string[]): string[] => urls.filter((url) => url.includes('/@platformatic/'))

it('solo ordering loads neither the Kafka client nor this package', () => {
  const loaded = loadedBy('@heddle/consensus-solo')
  expect(loaded.length).toBeGreaterThan(20)
  expect(clientIn(loaded)).toEqual([])
  expect(loaded.filter((url) => url.includes('/consensus-kafka/src/'))).toEqual([])
})

it('the embedded log loads this package but not the Kafka client', () => {
  const loaded = loadedBy('@heddle/consensus-kafka')
  expect(clientIn(loaded)).toEqual([])
  expect(loaded.some((url) => url.endsWith('/consensus-kafka/src/embedded/embedded-log.ts'))).toBe(true)
})

it('configuring brokers loads the Kafka client, so the other checks would detect it', () => {
  expect(clientIn(loadedBy('brokers')).length).toBeGreaterThan(10)
})

import { manualClock, silentLogger } from '@heddle/api/utilities'
import { CertificateAuthority } from '@heddle/identity-x509/internal/ca/certificate-authority'
import { describe, expect, it } from 'vitest'
import { FIXTURE_NOW, seededAuthority } from '../../../identity-x509/test/support/pki/ca/seeded-authority.fixture.ts'
import { MemoryMetrics } from '../observability/metrics.ts'
import { CertificateRenewal, type RenewalDeps } from './certificate-renewal.ts'

const DAY = 24 * 3600 * 1000
const LIFE = 300 * DAY

/** Sets up the renewal of a 300-day certificate. `luck` is the value that the random source returns. */
function setup({ luck = 0, ...parts }: Partial<RenewalDeps> & { luck?: number } = {}) {
  const clock = manualClock(FIXTURE_NOW)
  const authority = CertificateAuthority.createRoot({ commonName: 'ca' }, seededAuthority('renewal', { clock }))
  const issue = () => authority.issueTls('node', [], { lifetime: LIFE, notBefore: clock.now() }).certificate
  const metrics = new MemoryMetrics()
  const warnings: string[] = []
  const logger = {
    ...silentLogger,
    warn: (_: unknown, message: string) => void warnings.push(message),
    error: (_: unknown, message: string) => void warnings.push(`error: ${message}`),
  } as typeof silentLogger
  let certificate = issue()
  const renewedAt: number[] = []
  const renewal = new CertificateRenewal({
    clock,
    random: { bytes: (length) => new Uint8Array(length), float: () => luck, fork: () => undefined as never },
    logger,
    metrics,
    node: 'node',
    kind: 'member',
    share: 1 / 3,
    current: () => certificate,
    renew: async () => {
      certificate = issue()
      renewedAt.push((clock.now() - FIXTURE_NOW) / DAY)
    },
    ...parts,
  })
  const pass = async (milliseconds: number, step = DAY) => {
    for (let passed = 0; passed < milliseconds; passed += step) {
      clock.advance(step)
      await renewal.settled
    }
  }
  const value = (outcome: string) => metrics.value('heddle_certificate_renewals_total', { node: 'node', kind: 'member', outcome })
  return { clock, renewal, renewedAt, warnings, metrics, pass, value }
}

describe('CertificateRenewal', () => {
  it('renews each time the configured fraction of the lifetime remains', async () => {
    const { renewal, renewedAt, pass, value } = setup()
    renewal.start()
    await pass(500 * DAY)
    expect(renewedAt).toEqual([200, 400])
    expect(value('renewed')).toBe(2)
    await renewal.stop()
  })

  it('renews up to a tenth of the window early, so that nodes do not renew together', async () => {
    const { renewal, renewedAt, pass } = setup({ luck: 0.999 })
    renewal.start()
    await pass(200 * DAY, DAY / 4)
    expect(renewedAt).toEqual([expect.closeTo(190, 0)])
    await renewal.stop()
  })

  it('retries with a backoff from 30 seconds to an hour and logs errors near expiry', async () => {
    const attempts: number[] = []
    const { clock, renewal, pass, value, warnings } = setup({
      luck: 0.999,
      renew: async () => {
        attempts.push(clock.now())
        throw new Error('no answer')
      },
    })
    renewal.start()
    await pass(190 * DAY)
    expect(attempts).toEqual([])
    await pass(2 * DAY, 1000 * 60)
    const pauses = attempts.slice(1).map((at, i) => at - attempts[i]!)
    expect(pauses[0]).toBeLessThan(120_000)
    expect(Math.max(...pauses)).toBeGreaterThan(3_500_000)
    expect(Math.max(...pauses)).toBeLessThanOrEqual(3_660_000)
    expect(value('failed')).toBe(attempts.length)
    expect(warnings.some((each) => each.startsWith('error'))).toBe(false)
    await pass(90 * DAY)
    expect(warnings.at(-1)).toMatch(/^error/)
    await renewal.stop()
  })

  it('reports the expiry time before renewal is due', async () => {
    const { renewal, metrics } = setup()
    renewal.start()
    const seconds = (FIXTURE_NOW + LIFE) / 1000
    expect(metrics.value('heddle_certificate_expiry_seconds', { node: 'node', kind: 'member' })).toBe(seconds)
    await renewal.stop()
  })

  it('warns once a day about a certificate that a channel configuration pins', async () => {
    const { renewal, renewedAt, warnings, pass } = setup({ pinned: () => 'it stands in the configuration' })
    renewal.start()
    await pass(205 * DAY)
    expect(renewedAt).toEqual([])
    expect(warnings).toHaveLength(6)
    await renewal.stop()
  })

  it('does nothing after it is stopped', async () => {
    const { renewal, renewedAt, pass } = setup()
    renewal.start()
    await renewal.stop()
    await pass(300 * DAY)
    expect(renewedAt).toEqual([])
  })

  it('renews within seconds after a clock that was ahead has been corrected', async () => {
    const { clock, renewal, renewedAt, pass } = setup()
    clock.setTime(FIXTURE_NOW + 250 * DAY)
    renewal.start()
    await renewal.settled
    clock.setTime(FIXTURE_NOW)
    await pass(60_000, 10_000)
    expect(renewedAt).toEqual([250, expect.closeTo(0)])
    await renewal.stop()
  })

  it('does not keep asking a CA whose new certificates are due by this clock', async () => {
    const { clock, renewal, warnings, pass, value } = setup({ renew: async () => {} })
    clock.setTime(FIXTURE_NOW + 250 * DAY)
    renewal.start()
    await pass(20 * DAY)
    expect(value('renewed')).toBe(1)
    expect(warnings).toEqual([expect.stringContaining('already due')])
    await renewal.stop()
  })

  it('renews promptly after the wall clock jumps', async () => {
    const { clock, renewal, renewedAt, pass } = setup()
    renewal.start()
    clock.setTime(FIXTURE_NOW + 250 * DAY)
    await pass(2 * 3600_000, 3600_000)
    expect(renewedAt).toHaveLength(1)
    await renewal.stop()
  })
})

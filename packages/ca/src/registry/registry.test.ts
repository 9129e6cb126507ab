import { type Disk, seededRandom } from '@heddle/api/utilities'
import { memoryDisk } from '@heddle/sdk/testing'
import { faultyDisk } from '@heddle/testkit'
import fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import type { Identity } from './records.ts'
import { REGISTRY_FILE, Registry } from './registry.ts'

const identity = (id: string, rest: Partial<Identity> = {}): Identity => ({
  id,
  type: 'client',
  affiliation: '',
  attributes: [{ name: 'hf.Type', value: 'client', ecert: true }],
  maxEnrolments: -1,
  enrolments: 0,
  revoked: false,
  incorrect: 0,
  secret: undefined,
  ...rest,
})
const certificate = (serial: string, id = 'alice') =>
  ({ t: 'certificate', serial, aki: 'a1', id, notAfter: 1000, pem: `-----BEGIN "${serial}"\n\u00e9-----\n` }) as const

/** Returns the complete content of a registry. */
async function contents(registry: Registry) {
  return {
    identities: [...registry.identities.values()],
    affiliations: [...registry.affiliations].sort(),
    certificates: await Promise.all(
      [...registry.certificates].map(async (entry) => ({ ...entry, offset: 0, length: 0, pem: await registry.pem(entry) })),
    ),
    next: registry.nextList('a1'),
  }
}

async function filled(disk: Disk): Promise<Registry> {
  const registry = await Registry.open(disk)
  await registry.change({ t: 'identity', v: identity('alice') }, { t: 'affiliation', name: 'org1' })
  await registry.change(certificate('c1'), { t: 'identity', v: identity('alice', { enrolments: 1 }) })
  await Promise.all([
    registry.change(certificate('c2')),
    registry.change({ t: 'revoked', serial: 'c1', aki: 'a1', at: 5, reason: 1 }),
  ])
  await registry.change({ t: 'list', aki: 'a1', number: 7 }, { t: 'identity', v: identity('bob') }, { t: 'identity-', id: 'bob' })
  return registry
}

const fileOf = async (disk: Disk): Promise<Uint8Array> => {
  const file = await disk.open(REGISTRY_FILE)
  return file.read(0, file.size)
}

async function diskWith(bytes: Uint8Array): Promise<Disk> {
  const disk = memoryDisk()
  const file = await disk.open(REGISTRY_FILE, { create: true })
  await file.append([bytes])
  return disk
}

describe('Registry', () => {
  it('restores its content, including PEM texts, after a restart', async () => {
    const disk = memoryDisk()
    const registry = await filled(disk)
    const before = await contents(registry)
    expect(before.certificates).toMatchObject([{ serial: 'c1', revokedAt: 5, reason: 1 }, { serial: 'c2' }])
    expect(before.next).toBe(8)
    await registry.close()
    expect(await contents(await Registry.open(disk))).toEqual(before)
  })

  it('keeps acknowledged changes and applies changes atomically across a power failure at any point', async () => {
    await fc.assert(
      fc.asyncProperty(fc.integer(), fc.integer({ min: 1, max: 12 }), async (seed, count) => {
        const disk = faultyDisk({ random: seededRandom(String(seed)) })
        const registry = await Registry.open(disk)
        const acknowledged = new Set<number>()
        for (let i = 0; i < count; i++)
          void registry
            .change(certificate(`c${i}`), { t: 'identity', v: identity(`id${i}`) })
            .then(() => acknowledged.add(i))
            .catch(() => {})
        for (let turn = 0; turn < seed % 7; turn++) await Promise.resolve()
        if (seed % 2 === 0) await registry.change({ t: 'affiliation', name: 'org1' })
        const kept = [...acknowledged]
        disk.crash()
        const after = await Registry.open(disk)
        for (const i of kept) {
          expect(await after.pem(after.certificate('a1', `c${i}`)!)).toContain(`c${i}`)
          expect(after.identities.has(`id${i}`)).toBe(true)
        }
        for (let i = 0; i < count; i++)
          expect(after.identities.has(`id${i}`)).toBe(after.certificate('a1', `c${i}`) !== undefined)
        // The registry remains usable.
        await after.change({ t: 'affiliation', name: 'later' })
        expect((await Registry.open(disk)).affiliations.has('later')).toBe(true)
      }),
      { numRuns: 150 },
    )
  })

  it('discards a last frame that is torn at any position', async () => {
    const disk = memoryDisk()
    const registry = await filled(disk)
    const whole = (await fileOf(disk)).length
    await registry.change({ t: 'affiliation', name: 'torn' })
    const bytes = await fileOf(disk)
    for (let length = whole; length < bytes.length; length++) {
      const torn = await Registry.open(await diskWith(bytes.subarray(0, length)))
      expect(torn.affiliations.has('torn')).toBe(false)
      expect(torn.certificateCount).toBe(2)
    }
    const zeroed = bytes.slice()
    zeroed.fill(0, whole)
    expect((await Registry.open(await diskWith(zeroed))).certificateCount).toBe(2)
  })

  it('refuses to open if an earlier frame is damaged, so that no revocation is silently lost', async () => {
    const disk = memoryDisk()
    const registry = await filled(disk)
    const last = (await fileOf(disk)).length
    await registry.change({ t: 'affiliation', name: 'last' })
    const bytes = await fileOf(disk)
    for (let at = 0; at < last; at++) {
      const damaged = bytes.slice()
      damaged[at]! ^= 0x40
      await expect(Registry.open(await diskWith(damaged)), `byte ${at}`).rejects.toMatchObject({
        code: 'CA_SERVICE_REGISTER_CORRUPT',
      })
    }
  })

  it('refuses to open if the last acknowledged frame is damaged or missing', async () => {
    const disk = faultyDisk({ random: seededRandom('tail') })
    const registry = await filled(disk)
    const before = await fileOf(disk)
    await registry.change({ t: 'affiliation', name: 'last' })
    disk.flipBit(REGISTRY_FILE, before.length + 10)
    await expect(Registry.open(disk)).rejects.toMatchObject({ code: 'CA_SERVICE_REGISTER_CORRUPT' })
    disk.replace(REGISTRY_FILE, before)
    await expect(Registry.open(disk)).rejects.toMatchObject({ code: 'CA_SERVICE_REGISTER_CORRUPT' })
  })

  it('rejects all changes after a write failure', async () => {
    const disk = faultyDisk({ random: seededRandom('full') })
    const registry = await filled(disk)
    disk.failNext('datasync')
    const failed = { code: 'CA_SERVICE_REGISTER_FAILED' }
    await expect(registry.change({ t: 'affiliation', name: 'lost' })).rejects.toMatchObject(failed)
    await expect(registry.change({ t: 'affiliation', name: 'later' })).rejects.toMatchObject(failed)
    await expect(registry.failed).rejects.toMatchObject(failed)
  })

  it('compacts a journal with much obsolete data', async () => {
    const disk = memoryDisk()
    const registry = await filled(disk)
    const long = 'x'.repeat(20_000)
    for (let i = 0; i < 300; i++)
      await registry.change({ t: 'identity', v: identity('alice', { attributes: [{ name: 'a', value: `${i}${long}` }] }) })
    const before = await contents(registry)
    await registry.close()
    expect((await fileOf(disk)).length).toBeGreaterThan(5_000_000)
    const compact = await Registry.open(disk)
    expect(await contents(compact)).toEqual(before)
    expect((await fileOf(disk)).length).toBeLessThan(50_000)
    await compact.change({ t: 'affiliation', name: 'after' })
    await compact.close()
    expect(await contents(await Registry.open(disk))).toEqual({ ...before, affiliations: ['after', 'org1'] })
  })
})

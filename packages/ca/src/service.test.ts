import { connect } from 'node:tls'
import { type ManualClock } from '@heddle/api/utilities'
import { newKeyFor, presentedCertificate } from '@heddle/identity-x509'
import { manualClock, seededRandom } from '@heddle/sdk'
import { faultyDisk } from '@heddle/testkit'
import { afterEach, describe, expect, it } from 'vitest'
import { certificateIn, organizationKeys, TestService, type TestServiceOptions } from '../test/support/service.fixture.ts'
import { SECRET_FILE } from './service.ts'

const DAY_MS = 24 * 3600 * 1000
const running: TestService[] = []
afterEach(async () => {
  await Promise.all(running.splice(0).map((each) => each.stop()))
})

async function serve(options: TestServiceOptions = {}): Promise<TestService> {
  const service = await TestService.start(options)
  running.push(service)
  return service
}

const shown = (service: TestService): Promise<string> =>
  new Promise((resolve, reject) => {
    const socket = connect({ host: 'localhost', port: service.port, rejectUnauthorized: false }, () => {
      resolve(socket.getPeerCertificate().serialNumber)
      socket.destroy()
    })
    socket.on('error', reject)
  })

describe('CA service', () => {
  it('keeps identities, enrollment counts, revocations and CRL numbers across a restart', async () => {
    const disk = faultyDisk({ random: seededRandom('restart') })
    const clock = manualClock(Date.now())
    const keys = organizationKeys(clock)
    const first = await serve({ disk, clock, keys })
    const secret = await first.register('alice', { max_enrollments: 1 })
    const { holder } = await first.enroll('alice', secret)
    const bob = await first.member('bob')
    await first.request(first.admin, 'POST', 'revoke', { id: 'bob' })
    const numberOf = async (service: TestService) => {
      const { result } = await service.request(service.admin, 'POST', 'gencrl', {})
      return Buffer.from(result.CRL, 'base64').toString()
    }
    const list = await numberOf(first)
    const registrar = await first.registrarSecret()
    // The power fails.
    disk.crash()
    await first.stop().catch(() => {})
    const second = await serve({ disk, clock, keys })
    expect(await second.registrarSecret()).toBe(registrar)
    expect((await second.enroll('admin', registrar)).status).toBe(201)
    expect((await second.enroll('alice', secret)).status).toBe(401)
    expect((await second.request(holder!, 'GET', 'identities')).status).toBe(403)
    expect((await second.request(bob, 'GET', 'identities')).status).toBe(401)
    expect(await numberOf(second)).not.toBe(list)
  })

  it('limits the unexpired certificates of an identity, revoked ones included', async () => {
    const clock = manualClock(Date.now())
    const service = await serve({ clock, lifetimes: { member: 1 }, limits: { certificatesPerIdentity: 3 } })
    const secret = await service.register('mallory')
    const { holder } = await service.enroll('mallory', secret)
    const reenroll = (rest = {}) =>
      service.request(holder!, 'POST', 'reenroll', { certificate_request: newKeyFor('mallory').request, ...rest })
    const replies = await Promise.all([1, 2, 3, 4].map(() => reenroll()))
    expect(replies.map(({ status }) => status).sort()).toEqual([201, 201, 403, 403])
    const { serialNumber: serial, authorityKeyId: aki } = presentedCertificate(
      certificateIn(replies.find(({ success }) => success)!),
    )
    expect((await service.request(service.admin, 'POST', 'revoke', { serial, aki })).status).toBe(200)
    expect(await service.enroll('mallory', secret)).toMatchObject({
      status: 403,
      message: expect.stringContaining('limits.certificatesPerIdentity'),
    })
    expect((await reenroll({ profile: 'tls' })).status).toBe(201)
    await clock.advance(DAY_MS)
    expect((await service.enroll('mallory', secret)).status).toBe(201)
  })

  it('refuses text that no certificate can hold as a bad request', async () => {
    const service = await serve()
    const body = { certificate_request: newKeyFor('admin').request, subject: { CN: 'admin', names: [{ O: '\ud800' }] } }
    expect((await service.request(service.admin, 'POST', 'reenroll', body)).status).toBe(400)
    expect((await service.request(service.admin, 'POST', 'register', { id: 'a\udc00', affiliation: '.' })).status).toBe(400)
  })

  it('keeps the registrar secret from an interrupted first start', async () => {
    const disk = faultyDisk({ random: seededRandom('half-way') })
    const file = await disk.open(SECRET_FILE, { create: true })
    await file.append([Buffer.from('from before\n')])
    await file.close()
    const service = await serve({ disk })
    expect((await service.enroll('admin', 'from before')).status).toBe(201)
  })

  it('stops without acknowledging a change that cannot be written', async () => {
    const disk = faultyDisk({ random: seededRandom('broken') })
    const service = await serve({ disk })
    disk.failNext('datasync')
    expect((await service.request(service.admin, 'POST', 'register', { id: 'lost', affiliation: '.' })).status).toBe(500)
    await expect(service.server.failed).rejects.toMatchObject({ code: 'CA_SERVICE_REGISTER_FAILED' })
    await service.stop()
    await expect(service.raw('GET', '/cainfo')).rejects.toThrow()
  })

  it('requires a registration and its secret, and enforces the enrollment limit', async () => {
    const service = await serve()
    const registry = () =>
      service.request(service.admin, 'POST', 'register', { id: 'dave', affiliation: '.', max_enrollments: 1 })
    const { secret } = (await registry()).result
    expect(await registry()).toMatchObject({ success: false, message: expect.stringContaining('already registered') })
    expect((await service.enroll('erin', secret)).status).toBe(401)
    expect((await service.enroll('dave', 'guess')).status).toBe(401)
    expect((await service.enroll('dave', secret)).status).toBe(201)
    expect((await service.enroll('dave', secret)).status).toBe(401)
  })

  it('imports an earlier revocation of a member', async () => {
    const keys = organizationKeys(manualClock(Date.now()))
    keys.enrollment.revoke(keys.peer.certificate)
    const service = await serve({ keys })
    expect((await service.request(service.peer, 'GET', 'identities')).status).toBe(401)
  })

  it('renews its listener certificate while running', async () => {
    const clock: ManualClock = manualClock(Date.now())
    const service = await serve({ clock })
    const before = await shown(service)
    clock.advance(240 * DAY_MS)
    expect(await shown(service)).toBe(before)
    clock.advance(10 * DAY_MS)
    expect(await shown(service)).not.toBe(before)
  })

  it('fails to start if its address is in use', async () => {
    const service = await serve()
    const { port } = service
    await expect(serve({ port })).rejects.toMatchObject({ code: 'CA_SERVICE_LISTEN_FAILED', data: { reason: 'EADDRINUSE' } })
  })
})

import { newKeyFor, presentedCertificate } from '@heddle/identity-x509'
import { manualClock } from '@heddle/sdk'
import { afterAll, expect, it } from 'vitest'
import { certificateIn, type Holder, organizationKeys, TestService } from '../../test/support/service.fixture.ts'

const clock = manualClock(Date.now())
const keys = organizationKeys(clock)
// As after a renewal under a clock that was ahead.
const notBefore = clock.now() + 300 * 86_400_000
const peer = keys.enrollment.issue({ enrollmentId: 'peer0.org1', role: 'peer', affiliation: 'plant' }, { notBefore })
const service = await TestService.start({ clock, keys: { ...keys, peer } })
afterAll(() => service.stop())

async function reenroll(who: Holder, rest: object = {}) {
  const { request } = newKeyFor(presentedCertificate(who.certificate).commonName)
  const reply = await service.request(who, 'POST', 'reenroll', { certificate_request: request, ...rest })
  expect(reply.message).toBe('')
  return presentedCertificate(certificateIn(reply))
}

it('keeps the subject of an enrolled identity, whatever the request names', async () => {
  const secret = await service.register('alice', { affiliation: 'org1.department1' })
  const { holder } = await service.enroll('alice', secret, { subject: { cn: 'alice', names: [{ C: 'DE', O: 'First' }] } })
  for (const rest of [{}, { subject: { cn: 'alice', names: [{ O: 'Second' }] } }])
    expect((await reenroll(holder!, rest)).hasSameOwner(holder!.certificate)).toBe(true)
})

it("keeps the subject of a member from the organization's folder, whose certificate may do nothing else before it is valid", async () => {
  const renewed = await reenroll(service.peer)
  expect(renewed.hasSameOwner(peer.certificate)).toBe(true)
  expect(renewed.notBefore).toBeLessThan(clock.now())
  expect((await service.request(service.peer, 'POST', 'revoke', { id: 'peer0.org1' })).status).toBe(401)
})

it.each([
  ['type', { type: 'client' }, ['client', 'org1', 'department1']],
  ['affiliation', { affiliation: 'org1' }, ['admin', 'org1']],
])('follows a registrar who has changed the %s', async (id, change, units) => {
  const holder = await service.member(id, { type: 'admin', affiliation: 'org1.department1' })
  expect((await service.request(service.admin, 'PUT', `identities/${id}`, change)).success).toBe(true)
  expect((await reenroll(holder)).organizationalUnits).toEqual(units)
})

it("keeps the subject of a member's own TLS certificate, and lends nobody another one", async () => {
  const tlsOf = (name: string) => keys.tls.issueTls(name, []).certificate
  const own = tlsOf('peer0.org1')
  expect((await reenroll(service.peer, { profile: 'tls', replaces: own })).hasSameOwner(own)).toBe(true)
  const impostor = await service.member('Admin@org1')
  const enrolled = await service.enroll('bob', await service.register('bob', { type: 'peer' }), { profile: 'tls' })
  for (const replaces of [tlsOf('Admin@org1'), enrolled.holder!.certificate]) {
    expect((await reenroll(service.peer, { profile: 'tls', replaces })).commonName).toBe('peer0.org1')
    expect((await reenroll(impostor, { profile: 'tls', replaces })).organizationalUnits).toEqual(['client'])
  }
})

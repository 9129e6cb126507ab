import assert from 'node:assert/strict'
import { createPrivateKey, X509Certificate } from 'node:crypto'
import type { AuthorityServer, EnrolledMember, RegistryEntry, RenewalRequest } from '@heddle/api/certificate-authority'
import { systemClock, systemRandom } from '@heddle/api/utilities'
import { CertificateAuthority, newKeyFor, presentedCertificate, signerOfKey } from '@heddle/identity-x509'
import { serializeIdentity } from '@heddle/sdk'
import { pemBlock } from '@heddle/sdk/testing'
import { needs, type Rules, registerSuite, type TestApi } from '../test-api.ts'
import { turn } from '../wait.ts'
import { type Fixture, subjectOn, type Target } from './fixture.ts'

interface Member extends EnrolledMember {
  readonly privateKey: string
}

const newRoot = (commonName: string): CertificateAuthority =>
  CertificateAuthority.createRoot({ commonName }, { clock: systemClock, random: systemRandom() })

function enroll(ca: CertificateAuthority, name: string, keyType?: string): Member {
  const { certificate, privateKey } = ca.issue({ enrollmentId: name, role: 'peer' }, { keyType })
  return { name, role: 'peer', certificate, privateKey: privateKey! }
}

function registryEntry({ name, role, certificate, revokedAt }: Member): RegistryEntry {
  return { name, serialNumber: presentedCertificate(certificate).serialNumber, revokedAt, member: { role, certificate } }
}

/** Starts the plugin's service for an organization with one valid and one revoked member. */
async function serve(fixture: Fixture, plugin: Target<'certificateAuthority'>['plugin']) {
  const context = fixture.contexts('peer', ['ca.org1'])[0]!
  const { environment } = context
  const service = await fixture.create(plugin, context)
  const [root, tls] = [newRoot('ca.org1'), newRoot('tlsca.org1')]
  const member = enroll(root, 'peer0')
  const revoked = { ...enroll(root, 'peer1'), revokedAt: Date.now() }
  const state = { registry: [member, revoked].map(registryEntry), published: '', trusted: [tls.certificate] }
  let server: AuthorityServer
  const start = async (keyType?: string): Promise<void> => {
    server = await service.serve({
      name: 'ca.org1',
      organization: 'Org1',
      mspId: 'Org1MSP',
      listen: { host: '127.0.0.1', port: 0 },
      hosts: ['127.0.0.1'],
      enrollment: root.record(),
      tls: tls.record(),
      keyType,
      known: [member, revoked].map(({ privateKey: _, ...known }) => known),
      registry: async () => state.registry,
      publish: async (list) => {
        state.published = list
      },
      environment,
    })
  }
  await start()
  const stop = (): Promise<void> => server.stop()
  fixture.defer(stop)
  const renew = async (
    { name, certificate, privateKey }: Member,
    given: Partial<RenewalRequest> = {},
    signal?: AbortSignal,
  ): Promise<Member> => {
    const key = newKeyFor(name, undefined, presentedCertificate(certificate).keyType)
    const client = service.connect({ ...server.address, name: 'ca.org1', trusted: state.trusted }, environment)
    const renewed = await client.reenroll(
      { certificate, privateKey, request: key.request, purpose: 'member', hosts: ['peer0.example'], ...given },
      signal,
    )
    return { name, role: 'peer', certificate: renewed, privateKey: key.privateKey }
  }
  const issued = service.issued && (() => service.issued!(environment.disk, root.certificate))
  return { issued, root, tls, member, revoked, state, start, stop, renew, failed: () => server.failed }
}

function assertIssued({ certificate, privateKey }: Member, issuer: CertificateAuthority): X509Certificate {
  const parsed = new X509Certificate(certificate)
  assert.ok(parsed.verify(new X509Certificate(issuer.certificate).publicKey), `the certificate is not from ${issuer.commonName}`)
  assert.ok(parsed.checkPrivateKey(createPrivateKey(privateKey)), 'the certificate is not for the requested key')
  return parsed
}

const isFinal = (error: unknown): boolean => (error as { duty?: unknown }).duty !== 'retry'

const rules: Rules<Awaited<ReturnType<typeof serve>>> = {
  'renews a certificate for the requested key, with the same name and role': async ({ root, member, renew }) => {
    const names = assertIssued(await renew(member), root).subject.split(/\n| \+ /)
    assert.ok(names.includes('CN=peer0') && names.includes('OU=peer'), `the subject is ${names.join(', ')}`)
  },

  'renews Ed25519 keys, and keys of the type that the host names': async ({ root, state, start, stop, renew }) => {
    for (const [type, named] of [
      ['ed25519', undefined],
      ['ed448', 'ed448'],
      ['p384', 'p384'],
    ]) {
      const member = enroll(root, `peer-${type}`, type)
      state.registry = [...state.registry, registryEntry(member)]
      await stop()
      await start(named)
      assertIssued(await renew(member), root)
    }
  },

  'issues a TLS certificate from the TLS CA, for the requested hosts': async ({ tls, member, renew }) => {
    assert.ok(assertIssued(await renew(member, { purpose: 'tls' }), tls).checkHost('peer0.example'), 'the host name is missing')
  },

  'keeps the subject of the enrollment or TLS certificate that it renews': async ({ tls, member, renew }) => {
    const { certificate: replaces } = tls.issueTls(member.name, ['peer0.example'])
    assert.ok(
      presentedCertificate(member.certificate).hasSameOwner((await renew(member)).certificate),
      'the member has another owner',
    )
    const renewed = await renew(member, { purpose: 'tls', replaces })
    assert.ok(
      presentedCertificate(replaces).hasSameOwner(renewed.certificate),
      'the TLS certificate has another subject or issuer',
    )
  },

  'issued lists a renewed certificate, so that a revocation covers it': needs('issued', async ({ member, renew, issued }) => {
    const { serialNumber } = registryEntry(await renew(member))
    assert.equal((await issued!()).find((each) => each.serialNumber === serialNumber)?.name, member.name)
  }),

  'rejects a revoked member and a foreign certificate, with a duty other than retry': async (subject) => {
    const { member, revoked, renew } = subject
    const foreign = enroll(newRoot('ca.org1'), member.name)
    await assert.rejects(renew(revoked), isFinal, 'a revoked member was not rejected for good')
    await assert.rejects(renew(foreign), isFinal, 'a certificate of another CA was not rejected for good')
  },

  'applies a revocation from the registry before the next request': async ({ member, revoked, state, renew }) => {
    await renew(member)
    state.registry = [{ ...member, revokedAt: Date.now() }, revoked].map(registryEntry)
    await assert.rejects(renew(member), isFinal, 'a revoked member was not rejected for good')
  },

  'follows the registry as members are added, replaced and revoked, and publishes no wrong revocation list': async (subject) => {
    const { root, state, renew } = subject
    const revoke = (member: Member): Member => ({ ...member, revokedAt: Date.now() })
    const [first, second, other, brief] = [enroll(root, 'new'), enroll(root, 'new'), enroll(root, 'other'), enroll(root, 'brief')]
    // A certificate that is not in the organization's folder has no `member`.
    const initial = [...state.registry, { ...registryEntry(enroll(root, 'remote')), member: undefined }]
    for (const members of [[first], [first, second, other, revoke(brief)], [revoke(first), second, other, revoke(brief)]]) {
      state.registry = [...initial, ...members.map(registryEntry)]
      for (const each of [subject.member, ...members]) {
        if (each.revokedAt === undefined) assertIssued(await renew(each), root)
        else await assert.rejects(renew(each), isFinal, `${each.name} is revoked, but was not rejected for good`)
        // The host already has its own revocations, so the service need not publish them. What it publishes must be complete.
        if (state.published === '' || each.revokedAt !== undefined) continue
        const list = Buffer.from(pemBlock(Buffer.from(state.published)).bytes).toString('hex')
        assert.ok(list.includes(registryEntry(subject.revoked).serialNumber), 'the published list lacks a revocation')
        assert.ok(!list.includes(registryEntry(each).serialNumber), 'the published list has a valid certificate')
      }
    }
  },

  "a revoked member's TLS certificate gets it no other certificate, also after a restart": async (subject) => {
    const { member, revoked, state, renew } = subject
    const tls = await renew(member, { purpose: 'tls' })
    state.registry = [{ ...member, revokedAt: Date.now() }, revoked].map(registryEntry)
    for (const purpose of ['tls', 'member'] as const) {
      for (const each of [tls, member])
        await assert.rejects(renew(each, { purpose }), isFinal, 'a revoked member got a certificate')
      await subject.stop()
      await subject.start()
    }
  },

  'renews with the key or a signer for it, and never with another key or for another name': async ({
    root,
    member,
    revoked,
    renew,
  }) => {
    const identity = serializeIdentity('Org1MSP', member.certificate)
    const signedBy = ({ privateKey }: Member) => ({
      privateKey: '',
      signer: { mspId: 'Org1MSP', identity, sign: signerOfKey(privateKey) },
    })
    assertIssued(await renew(member, signedBy(member)), root)
    await assert.rejects(renew(member, signedBy(revoked)), isFinal, 'a request with another key was not rejected for good')
    const renamed = await renew({ ...member, name: 'admin' }).catch(() => member)
    assert.equal(presentedCertificate(renamed.certificate).commonName, member.name)
  },

  'the client gives up when its signal aborts, and refuses a server that it does not trust': async ({ member, state, renew }) => {
    await assert.rejects(renew(member, {}, AbortSignal.abort()), 'the signal was ignored')
    state.trusted = [newRoot('tlsca.org1').certificate]
    await assert.rejects(renew(member), 'the client accepted an unknown server')
  },

  'fails with the duty retry while it is stopped, and accepts its certificates after a restart': async (subject) => {
    const renewed = await subject.renew(subject.member)
    await subject.stop()
    await assert.rejects(subject.renew(renewed), { duty: 'retry' })
    assert.equal(await Promise.race([subject.failed().then(() => 'resolved'), turn()]), undefined, 'failed must never resolve')
    await subject.start()
    assertIssued(await subject.renew(renewed), subject.root)
  },
}

/** Registers the conformance tests of a CA service, which run its client against its server. */
export function certificateAuthority(api: TestApi, { plugin, open, suite }: Target<'certificateAuthority'>): void {
  const create = () => subjectOn(open, (fixture) => serve(fixture, plugin))
  registerSuite(
    api,
    {
      name: `AuthorityService: ${suite.name}`,
      rules,
      create,
      dispose: (subject) => subject.dispose(),
      features: ({ issued }) => ({ issued }),
    },
    suite,
  )
}

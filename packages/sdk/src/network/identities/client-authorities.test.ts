import { createHash } from 'node:crypto'
import { once } from 'node:events'
import type { AddressInfo } from 'node:net'
import { connect, createServer } from 'node:tls'
import { describe, expect, it } from 'vitest'
import { sequence } from '../../../../identity-x509/test/support/crypto/der.fixture.ts'
import {
  authority,
  ecKey,
  extension,
  type HandMade,
  member,
  oid,
  pems,
  times,
} from '../../../../identity-x509/test/support/identity/hand-made.fixture.ts'
import { clientAuthoritiesOf } from './client-authorities.ts'

it("counts each certificate of an entry against its member's share, and the same member on several channels once", () => {
  const long = pems(times(7, (i) => authority({ name: `${i}`.repeat(10_000) })))
  const honest = { mspId: 'Org2MSP', pems: pems([authority()]) }
  expect(clientAuthoritiesOf([{ mspId: 'Org1MSP', pems: [long.join('')] }, honest, honest])).toEqual({
    accepted: [long[0], long[1], ...honest.pems],
    overShare: ['Org1MSP'],
  })
})

const NO_KEY_ID = new Uint8Array(0)
const SERVERS_ONLY = extension('551d25', sequence(oid('2b06010505070301')))

/** Returns a new key, with an identifier that is a hash of its point. */
function hashedKey(hash = 'sha256', length?: number) {
  const key = ecKey()
  const point = key.publicKey.export({ type: 'spki', format: 'der' }).subarray(-65)
  return { key, keyId: createHash(hash).update(point).digest().subarray(0, length) }
}

/** Returns whether a TLS server with these client CAs accepts a certificate. */
async function accepts(ca: string[], client: HandMade): Promise<boolean> {
  const credentials = ({ certificate, key }: HandMade) => ({
    cert: certificate,
    key: key.privateKey!.export({ type: 'pkcs8', format: 'pem' }),
  })
  await using server = createServer({
    ...credentials(authority({ name: 'server' })),
    ca,
    requestCert: true,
    rejectUnauthorized: false,
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const { port } = server.address() as AddressInfo
  const socket = connect({ ...credentials(client), host: '127.0.0.1', port, rejectUnauthorized: false }).on('error', () => {})
  const [accepted] = await once(server, 'secureConnection')
  for (const each of [accepted, socket]) each.destroy()
  return accepted.authorized
}

/** Expects that the imitations lock the client out if they are listed first, and that the order of the list prevents it. */
async function expectProtected(imitations: HandMade[], genuine: HandMade[], client: HandMade): Promise<void> {
  const { accepted } = clientAuthoritiesOf([
    { mspId: 'Org1MSP', pems: pems(imitations) },
    { mspId: 'Org2MSP', pems: pems(genuine) },
  ])
  expect(await accepts(pems([...imitations, ...genuine]), client)).toBe(false)
  expect(await accepts(accepted, client)).toBe(true)
}

describe.each<[string, number]>([
  ['sha1', 20],
  ['sha256', 32],
  ['sha256', 20],
])('a CA whose key identifier is a %s hash of %i bytes keeps its clients', (hash, length) => {
  const root = authority(hashedKey(hash, length))
  const { key, keyId } = root

  it.each<[string, () => HandMade]>([
    ['its name and identifier', () => authority({ keyId })],
    ['its name in capitals and its identifier', () => authority({ name: 'CA', keyId })],
    ['its name and no identifier', () => authority({ keyId: NO_KEY_ID })],
    ['its key, restricted to servers', () => authority({ key, keyId, extensions: [SERVERS_ONLY] }, { ...root, key: ecKey() })],
    ['its key, but not as a CA', () => member({ ...root, key: ecKey() }, { name: 'ca', units: [], key, keyId })],
    [
      'its key, and its PEM text in an extension',
      () => {
        const extensions = [SERVERS_ONLY, extension('2a0304', Buffer.from(`\n${root.certificate}`))]
        return authority({ key, keyId, extensions }, { ...root, key: ecKey() })
      },
    ],
    ['its key, below an unknown CA', () => authority({ key, keyId }, authority({ name: 'unknown' }))],
  ])('if another member lists certificates with %s', (_, imitation) =>
    expectProtected(times(30, imitation), [root], member(root)),
  )

  it('if another member lists a CA with its name and a proper identifier', async () => {
    expect(await accepts(pems([authority(hashedKey()), root]), member(root))).toBe(true)
  })

  it('if it is an intermediate CA, and the imitation has another key', () => {
    const issuer = authority({ name: 'issuer', ...hashedKey(hash, length) }, root)
    return expectProtected([authority({ name: 'issuer', keyId: issuer.keyId })], [root, issuer], member(issuer))
  })
})

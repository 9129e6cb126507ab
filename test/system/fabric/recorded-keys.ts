// The recording has certificates that outlast cryptogen's, and no private keys: each key follows from its owner's name.

import { createECDH, createPrivateKey } from 'node:crypto'
import { basename, join } from 'node:path'
import { sha256 } from '@heddle/api/model'
import { systemRandom } from '@heddle/api/utilities'
import { CertificateAuthority } from '@heddle/identity-x509'
import { writeMspFolder } from '@heddle/sdk/host'
import { domainOf, ORGANIZATIONS } from './layout.ts'
import type { MixedNetwork } from './mixed-network.ts'

const VALID_FROM = Date.UTC(2020, 0)
const LIFETIME_MS = 80 * 365 * 86_400_000

/** Returns the folder of a peer that does not run, so that a test can speak for it. */
export const sparePeer = (network: MixedNetwork, organization: string): string =>
  join(network.folderOf(organization), 'peers', `spare.${domainOf(organization)}`)

export async function issueCertificates(network: MixedNetwork): Promise<void> {
  const environment = { clock: { now: () => VALID_FROM }, random: systemRandom() }
  for (const [name, members] of Map.groupBy(membersOf(network), ({ organization }) => organization)) {
    const organization = domainOf(name)
    const root = (kind: string) =>
      CertificateAuthority.createRoot({ commonName: `${kind}.${organization}`, organization, lifetime: LIFETIME_MS }, environment)
    const [ca, tls] = [root('ca'), root('tlsca')]
    const definition = { mspId: `${name}MSP`, roots: [ca.certificate], tlsRoots: [tls.certificate] }
    await writeMspFolder(join(network.folderOf(name), 'msp'), definition)
    for (const { keys, role, side } of members) {
      const options = (use: string) => ({ publicKey: keyOf(keys, use).point, lifetime: LIFETIME_MS })
      await writeMspFolder(join(keys, 'msp'), definition, ca.issue({ enrollmentId: basename(keys), role }, options('msp')))
      await network.write(`${keys}/tls/ca.crt`, tls.certificate)
      await network.write(
        `${keys}/tls/${side}.crt`,
        tls.issueTls(basename(keys), ['localhost', '127.0.0.1'], options('tls')).certificate,
      )
    }
  }
}

export async function writeKeys(network: MixedNetwork): Promise<void> {
  for (const { keys, side } of membersOf(network)) {
    await network.write(`${keys}/msp/keystore/priv_sk`, keyOf(keys, 'msp').pem)
    await network.write(`${keys}/tls/${side}.key`, keyOf(keys, 'tls').pem)
  }
}

function membersOf(network: MixedNetwork) {
  return [
    ...network.nodes.map(({ organization, keys, role }) => ({ organization, keys, role, side: 'server' })),
    ...['Orderer', ...ORGANIZATIONS].flatMap((organization) => [
      { organization, keys: network.user(organization, 'Admin'), role: 'admin', side: 'client' } as const,
      { organization, keys: network.user(organization, 'User1'), role: 'client', side: 'client' } as const,
      { organization, keys: sparePeer(network, organization), role: 'peer', side: 'client' } as const,
    ]),
  ]
}

function keyOf(folder: string, use: string): { readonly point: Buffer; readonly pem: string } {
  const secret = Buffer.from(sha256(Buffer.from(`${basename(folder)} ${use}`)))
  const pair = createECDH('prime256v1')
  pair.setPrivateKey(secret)
  const point = pair.getPublicKey()
  const [d = '', x = '', y = ''] = [secret, point.subarray(1, 33), point.subarray(33)].map((part) => part.toString('base64url'))
  const key = createPrivateKey({ format: 'jwk', key: { kty: 'EC', crv: 'P-256', d, x, y } })
  return { point, pem: key.export({ format: 'pem', type: 'pkcs8' }).toString() }
}

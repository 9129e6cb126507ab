// @module-tag extended

import { execFile } from 'node:child_process'
import { generateKeyPairSync, verify, X509Certificate } from 'node:crypto'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import process from 'node:process'
import { promisify } from 'node:util'
import { SerializedIdentity } from '@heddle/api/model'
import { createNetwork, defineChaincode, serializeIdentity, systemClock } from '@heddle/sdk'
import { hostOf } from '@heddle/sdk/host'
import { conformance, freePorts } from '@heddle/testkit'
import { describe, expect, it, onTestFinished } from 'vitest'
import mlDsa from '../src/ml-dsa.ts'

const DAY_MS = 86_400_000
const common = {
  base: import.meta.url,
  identity: mlDsa,
  organizations: ['Org1'],
  chaincodes: { notes: { chaincode: defineChaincode({ put: (stub, key = '') => stub.putState(key, key) }) } },
  log: { level: 'silent' },
} as const

conformance(mlDsa, { describe, it })

it('prints what the README says', async () => {
  const { stdout } = await promisify(execFile)(process.execPath, [join(import.meta.dirname, '../src/main.ts')])
  expect(stdout).toBe('committed with an ml-dsa-65 signature of 3309 bytes\n')
})

it('runs BFT and gossip over TLS, also with renewed certificates', async () => {
  const folder = await mkdtemp(join(tmpdir(), 'heddle-ml-dsa-'))
  onTestFinished(() => rm(folder, { recursive: true }))
  const names = ['peer0.org1', 'peer1.org1', ...[0, 1, 2, 3].map((index) => `orderer${index}.orderer`)]
  const ports = await freePorts(names.length)
  const start = (days: number) =>
    createNetwork({
      ...common,
      organizations: [{ name: 'Org1', peers: 2 }],
      ordering: 'bft',
      orderers: 4,
      dissemination: 'gossip',
      storage: { folder },
      nodes: Object.fromEntries(names.map((name, index) => [name, `127.0.0.1:${ports[index]}`])),
      clock: { ...systemClock, now: () => Date.now() + days * DAY_MS },
    })
  const first = await start(-300)
  const old = first.organization('Org1').identity('peer0.org1').certificate
  await first.stop()

  await using network = await start(0)
  await hostOf(network).certificates!.settled()
  expect(network.organization('Org1').identity('peer0.org1').certificate).not.toBe(old)
  await network.gateway('Org1').contract('notes').submit('put', 'a')
  const height = Math.max(...['peer0.org1', 'peer1.org1'].map((name) => network.peer(name).height('main')))
  await expect.poll(() => network.peer('peer1.org1').height('main')).toBe(height)

  // Node alone verifies the signature, with the key in the certificate.
  const { creator, payload, signature } = (await network.peer('peer1.org1').block('main', height - 1))!.envelope(0)
  const { publicKey } = new X509Certificate(SerializedIdentity.decode(creator).idBytes)
  expect(publicKey.asymmetricKeyType).toBe('ml-dsa-65')
  expect(verify(null, payload, publicKey, signature)).toBe(true)
})

it('accepts only ML-DSA keys that the CA has certified', async () => {
  await using network = await createNetwork(common)
  const organization = network.organization('Org1')
  const { membership } = network.channel('main').config
  const check = (certificate: string) => () => membership.identity(serializeIdentity('Org1MSP', certificate))
  const { certificate } = organization.identity('client')
  expect(check(certificate)).not.toThrow()

  const { raw, publicKey } = new X509Certificate(certificate)
  const spki = { format: 'der', type: 'spki' } as const
  const forged = Buffer.from(raw)
  forged.set(generateKeyPairSync('ml-dsa-65').publicKey.export(spki), raw.indexOf(publicKey.export(spki)))
  expect(check(new X509Certificate(forged).toString())).toThrow(expect.objectContaining({ name: 'IdentityError' }))

  const classical = organization.authority.issue({ enrollmentId: 'classical', role: 'client' }, { keyType: 'p256' })
  expect(check(classical.certificate)).toThrow(expect.objectContaining({ code: 'IDENTITY_UNSUPPORTED_KEY' }))
})

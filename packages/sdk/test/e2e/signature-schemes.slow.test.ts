import { createPrivateKey, sign } from 'node:crypto'
import { definePlugin } from '@heddle/api/identity'
import { wrapPort } from '@heddle/api/utilities'
import { x509Identity } from '@heddle/identity-x509'
import { createNetwork, defineChaincode, type NetworkDefinition } from '@heddle/sdk'
import { configEdits } from '@heddle/sdk/admin'
import { describe, expect, it } from 'vitest'
import longSignatures from '../support/long-signatures.fixture.ts'

const chaincode = defineChaincode({ put: (stub, key = '') => stub.putState(key, key) })
const start = (definition: Partial<NetworkDefinition>) =>
  createNetwork({
    base: import.meta.url,
    organizations: ['Org1'],
    chaincodes: { store: { chaincode } },
    log: { level: 'silent' },
    ...definition,
  })
const declaring = (declares: number) => ({ use: longSignatures, options: { declares } })
const BFT = { ordering: 'bft', orderers: 4 } as const
const refusal = (message: RegExp) => ({ code: 'PLUGIN_NOT_SUITED', message: expect.stringMatching(message) })

describe('the size of signatures', () => {
  it.each([
    ['solo', 'more than it declares', { identity: declaring(5000) }, /signature of 90\d\d bytes.*declares 5000/],
    ['bft', 'long ones, and declares nothing', { ...BFT, identity: declaring(0) }, /signature of 90\d\d bytes.*1024/],
    ['solo', 'a promise that no codec keeps', { identity: declaring(40_000) }, /40000 bytes.*32768/],
  ])('%s does not start with a plugin that makes %s', async (_, __, definition, message) => {
    await expect(start(definition)).rejects.toMatchObject(refusal(message))
  })

  it('stops a migration to BFT before the channel changes', async () => {
    await using network = await start({ identity: declaring(0) })
    const channel = network.channel('main')
    const { sequence } = channel.config
    await expect(channel.migrate(BFT)).rejects.toThrow(/signature of 90\d\d bytes/)
    expect(channel.config.sequence).toBe(sequence)
    await network.gateway('Org1').contract('store').submit('put', 'a')
  })

  it('leaves room in a config update for the signatures of many organizations', async () => {
    const organizations = Array.from({ length: 40 }, (_, i) => ({ name: `Org${i + 1}`, peers: i === 0 ? 1 : 0 }))
    await using network = await start({ identity: longSignatures, organizations, chaincodes: {} })
    const channel = network.channel('main')
    await channel.update((config) => configEdits.setBatchSize(config, { maxMessageCount: 7 }))
    expect(channel.config.ordering.batchSize.maxMessageCount).toBe(7)
  })
})

it('a client does not normalize the signatures of a scheme that only looks like ECDSA on P-256', async () => {
  const sent = new Set<string>()
  const hex = (bytes: Uint8Array) => Buffer.from(bytes).toString('hex')
  // It accepts exactly the bytes that were made. OpenSSL gives half of them a high S.
  const exact = definePlugin({
    name: 'exact',
    provides: 'identity',
    capabilities: { verifies: true },
    async create(context) {
      const inner = await x509Identity.create(context, {})
      return wrapPort(inner, {
        signer: (identity, der) =>
          wrapPort(inner.signer(identity, der), {
            sign(message) {
              const signature = sign('sha256', message, createPrivateKey({ key: Buffer.from(der), format: 'der', type: 'pkcs8' }))
              sent.add(hex(signature))
              return signature
            },
          }),
        verifyAll: (items) => items.map(({ signature }) => sent.has(hex(signature))),
        isCanonicalSignature: () => true,
      })
    },
  })
  await using network = await start({ identity: exact })
  const contract = network.gateway('Org1').contract('store')
  const keys = Array.from({ length: 16 }, (_, i) => `${i}`)
  await expect(Promise.all(keys.map((key) => contract.submit('put', key)))).resolves.toHaveLength(16)
})

import { SerializedIdentity } from '@heddle/api/model'
import { createNetwork } from '@heddle/sdk'
import { expect, it } from 'vitest'
import { keyOf, ownerOf } from '../src/relay/policy.ts'

it('names no owner of an identity with two certificates, of which the peer may have checked the other', async () => {
  await using network = await createNetwork({ organizations: ['Org1'], log: { level: 'silent' } })
  const [ada, eve] = ['client', 'admin'].map(
    (name) => SerializedIdentity.decode(network.organization('Org1').identity(name).identity).idBytes,
  ) as [Uint8Array, Uint8Array]
  const owner = (...parts: Uint8Array[]) =>
    ownerOf(SerializedIdentity.encode({ mspid: 'Org1MSP', idBytes: Buffer.concat(parts) }))
  expect(new Set([owner(ada), owner(eve), undefined]).size).toBe(3)
  expect(owner(ada, Buffer.from('\n'))).toBe(owner(ada))
  expect([owner(ada, eve), owner(eve, ada), owner(Buffer.from(' '), ada)]).toEqual([undefined, undefined, undefined])
})

it("counts no request against a person's key unless that key has signed it", async () => {
  await using network = await createNetwork({ organizations: ['Org1'], log: { level: 'silent' } })
  const [ada, eve] = ['client', 'admin'].map((name) => network.organization('Org1').identity(name))
  const data = Buffer.from('request')
  const key = async (named: typeof ada, signing: typeof ada) =>
    keyOf({ identity: named!.identity, data, signature: await signing!.signer!.sign(data) })
  expect(new Set([await key(ada, ada), await key(ada, ada), await key(eve, eve), undefined]).size).toBe(3)
  expect(await key(ada, eve)).toBeUndefined()
})

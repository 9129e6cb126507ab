import type { Signer } from '@heddle/api/identity'
import { serializeIdentity } from '@heddle/api/internal/model/messages/identities'
import { Config, FabricMSPConfig, MSPConfig } from '@heddle/api/model'
import { IssuerSignatures } from '@heddle/identity-x509/internal/msp/issuer-signatures'
import { X509IdentityProvider } from '@heddle/identity-x509/internal/msp/x509-identity-provider'
import { X509Membership } from '@heddle/identity-x509/internal/msp/x509-membership'
import { createNetwork, type Network } from '@heddle/sdk'
import { afterEach, expect, it, vi } from 'vitest'
import { transaction } from '../../../core/test/support/validate/test-ledger.fixture.ts'
import {
  authority,
  ecKey,
  forged,
  type HandMade,
  member,
  pems,
  times,
} from '../../../identity-x509/test/support/identity/hand-made.fixture.ts'
import { provider } from '../../../identity-x509/test/support/identity/msp.fixture.ts'
import { orderingOf } from '../bad-input/bad-input.fixture.ts'

let network: Network
afterEach(async () => {
  vi.restoreAllMocks()
  await network.stop()
})

const roots = times(12, () => authority({ key: ecKey('P-384') }))

function withRoots(current: Config, change: (roots: readonly Uint8Array[]) => Uint8Array[]): Config {
  const config = Config.decode(Config.encode(current))
  const entry = config.channelGroup!.groups.get('Application')!.groups.get('Mallory')!.values.get('MSP')!
  const msp = FabricMSPConfig.decode(MSPConfig.decode(entry.value).config)
  Object.assign(entry, {
    value: MSPConfig.encode({ config: FabricMSPConfig.encode({ ...msp, rootCerts: change(msp.rootCerts) }) }),
  })
  return config
}

const signerOf = ({ certificate, key }: HandMade): Signer =>
  provider.signer(serializeIdentity('MalloryMSP', certificate), key.privateKey!.export({ type: 'pkcs8', format: 'der' }))

it('orderers refuse an expensive MSP, and a channel that has one stays usable until it is removed', async () => {
  network = await createNetwork({ organizations: ['Victim', 'Other', 'Mallory'], log: { level: 'silent' } })
  const channel = network.channel('main')
  const change = (edit: Parameters<typeof withRoots>[1]) =>
    channel.update((current) => withRoots(current, edit), { signedBy: ['Mallory'] })
  const addRoots = () => change((own) => [...own, ...pems(roots).map((pem) => Buffer.from(pem))])
  await expect(addRoots()).rejects.toThrow(/finding the issuer of a certificate in MSP MalloryMSP/)

  // An orderer of release 0.3 orders the update, and every node accepts the block.
  const oldOrderer = vi.spyOn(X509IdentityProvider.prototype, 'screenMsp').mockImplementation(() => {})
  await addRoots()
  oldOrderer.mockRestore()

  const counts = { verify: 0, verifyOffLoop: 0 }
  for (const name of ['verify', 'verifyOffLoop'] as const) {
    const original = Reflect.get(IssuerSignatures.prototype, name) as IssuerSignatures['verify']
    vi.spyOn(IssuerSignatures.prototype, name).mockImplementation(function (this: IssuerSignatures, issued, key) {
      if (key.curve === '1.3.132.0.34' && this.known(issued, key) === undefined) counts[name]++
      return original.call(this, issued, key)
    })
  }
  const { identity, signer } = network.organization('Mallory').identity('client')
  const client: Signer = { mspId: 'MalloryMSP', identity, sign: (message) => signer!.sign(message) }
  const broadcast = async (creator: Signer, endorser: Signer) =>
    orderingOf(network).broadcast(
      await transaction({}, { channel: 'main', chaincode: '_lifecycle', creator, endorsers: [endorser] }),
    )

  await expect(broadcast(signerOf(forged(roots[0]!)), client)).rejects.toMatchObject({
    data: { reason: 'IDENTITY_TOO_EXPENSIVE' },
  })
  await expect(broadcast(client, signerOf(member(roots[0]!)))).rejects.toMatchObject({
    data: { reason: 'IDENTITY_TOO_EXPENSIVE' },
  })
  expect(counts).toEqual({ verify: 0, verifyOffLoop: 1 })

  // If such a transaction is ordered anyway, peers give their verdict without blocking their event loop.
  const unscreened = vi.spyOn(X509Membership.prototype, 'screen').mockImplementation(() => {})
  const { height } = channel
  await broadcast(client, signerOf(member(roots[0]!)))
  for (const peer of network.peers) await peer.reach('main', height + 1)
  unscreened.mockRestore()
  expect(counts.verify).toBe(0)
  expect(counts.verifyOffLoop).toBeGreaterThan(roots.length)

  await change((own) => own.slice(0, -1))
  await channel.update(
    (current) => {
      const config = Config.decode(Config.encode(current))
      ;(config.channelGroup!.groups.get('Application')!.groups as Map<string, unknown>).delete('Mallory')
      return config
    },
    { signedBy: ['Victim', 'Other'] },
  )
  expect(channel.config.membership.mspIds).not.toContain('MalloryMSP')
})

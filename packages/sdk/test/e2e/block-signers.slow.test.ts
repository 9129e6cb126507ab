import { listedBlockSigners } from '@heddle/api/internal/channel/edit-block-signers'
import { FabricMSPConfig, MSPConfig, MSPPrincipalClassification, SerializedIdentity } from '@heddle/api/model'
import { blockSignatures } from '@heddle/core/internal/channel/block/block-acceptance'
import { acceptsBlocksOf } from '@heddle/core/internal/channel/block/block-signers'
import { channelConfigFrom } from '@heddle/core/internal/channel/config/load-config'
import { type ChannelConfig, createNetwork, type Network, openIdentity } from '@heddle/sdk'
import { configEdits } from '@heddle/sdk/admin'
import { blockSignerProblems, readChannelConfig, withOrderersAsBlockSigners } from '@heddle/sdk/host'
import { expect, it } from 'vitest'
import { checkEditedConfig } from '../../src/channel-config/check-lock-out.ts'

const { provider } = await openIdentity({})

const POLICY = '/Channel/Orderer/BlockValidation'
const ROLES = ['admin', 'client', 'peer', 'orderer'] as const

/** Buyer runs peers and orderers under one MSP. */
const start = (ordering = 'solo', nodes = 1) =>
  createNetwork({
    organizations: ['Buyer', 'Seller'],
    orderers: { organization: 'Buyer', nodes },
    ordering,
    base: import.meta.url,
    log: { level: 'silent' },
  })

/** Returns the identities, as ORGANIZATION.ROLE, that satisfy a policy alone. */
async function accepted(network: Network, { policies, membership }: ChannelConfig, path: string): Promise<string[]> {
  const found: string[] = []
  for (const name of ['Buyer', 'Seller'])
    for (const role of ROLES) {
      const { identity } = await network.organization(name).enroll(`some-${role}`, { role })
      if (policies.policy(path)!.evaluate([membership.identity(identity)])) found.push(`${name}.${role}`)
    }
  return found
}

it('lets only orderers sign blocks, and no peer submit, where one MSP has peers and orderers', async () => {
  await using network = await start()
  const { config } = network.channel('main')
  expect(await accepted(network, config, POLICY)).toEqual(['Buyer.orderer'])
  expect(await accepted(network, config, '/Channel/Orderer/Readers')).toEqual(['Buyer.admin', 'Buyer.orderer'])
  expect(await accepted(network, config, '/Channel/Writers')).not.toContain('Buyer.peer')
  expect(blockSignerProblems(config)).toEqual([])
})

it("ignores an orderer organization's own policies", async () => {
  await using network = await start()
  const channel = network.channel('main')
  await channel.setPolicy('/Channel/Orderer/Buyer/Writers', "OR('BuyerMSP.member', 'SellerMSP.member')", { signedBy: ['Buyer'] })
  expect(await accepted(network, channel.config, POLICY)).toEqual(['Buyer.orderer'])
})

it('lets only orderers sign blocks after a migration from BFT', async () => {
  await using network = await start('bft', 4)
  const channel = network.channel('main')
  await channel.migrate({ ordering: 'raft', orderers: { organization: 'Buyer', nodes: 4 }, allowWeakerFaultModel: true })
  expect(await accepted(network, channel.config, POLICY)).toEqual(['Buyer.orderer'])
})

it('judges a policy by what it accepts, and repairs it', async () => {
  await using network = await start()
  const { config } = network.channel('main').config
  const withPolicy = (text: string, base = config) =>
    readChannelConfig('main', configEdits.setPolicy(base, POLICY, text), provider)
  const weak = ['ANY Writers', 'ANY Admins', "OR('BuyerMSP.orderer', 'BuyerMSP.peer')", "OR('SellerMSP.orderer')"]
  for (const text of [...weak, "OutOf(0, 'BuyerMSP.orderer')"]) {
    expect(blockSignerProblems(withPolicy(text)), text).toEqual([expect.stringContaining('no orderer of the channel has signed')])
    expect(withOrderersAsBlockSigners(withPolicy(text), [])).toEqual(config)
  }
  const strict = configEdits.setPolicy(config, '/Channel/Orderer/Buyer/Writers', "OR('BuyerMSP.orderer')")
  expect(blockSignerProblems(withPolicy('ANY Writers', strict))).toEqual([])
  expect(blockSignerProblems(withPolicy("OR('BuyerMSP.orderer', 'GoneMSP.member')"))).toEqual([])
})

it.each(['solo', 'raft'])('names the certificates of an MSP without NodeOUs under %s', async (ordering) => {
  await using network = await start(ordering)
  const buyer = network.organization('Buyer')
  const channel = network.channel('main')
  const orderer = buyer.identity('orderer0.buyer').identity
  const withoutRoles = configEdits.editConfig(channel.config.config, (root) => {
    for (const section of root.groups.values()) {
      const value = section.groups.get('Buyer')!.values.get('MSP')!
      const msp = FabricMSPConfig.decode(MSPConfig.decode(value.value).config)
      const admins = [SerializedIdentity.decode(buyer.identity('admin').identity).idBytes]
      value.value = MSPConfig.encode({ config: FabricMSPConfig.encode({ ...msp, admins, fabricNodeOus: undefined }) })
    }
  })
  const unknown = readChannelConfig('main', withoutRoles, provider)
  if (ordering === 'solo')
    expect(() => withOrderersAsBlockSigners(unknown, [])).toThrow('has no orderer role and lists no orderers')
  const named = readChannelConfig('main', withOrderersAsBlockSigners(unknown, [orderer]), provider)
  expect(await accepted(network, named, POLICY)).toEqual([])
  expect(acceptsBlocksOf(named, [orderer])).toBe(true)
  expect(blockSignerProblems(named)).toEqual([])
  // Another certificate of the same key.
  const { mspid, idBytes } = SerializedIdentity.decode(orderer)
  const renewed = SerializedIdentity.encode({ mspid, idBytes: Buffer.concat([idBytes, Buffer.from('\n')]) })
  expect(
    listedBlockSigners(withOrderersAsBlockSigners(named, [renewed]))!.map(({ principal }) => Buffer.compare(principal, renewed)),
  ).toEqual([0])
  // A tool that knows only the orderer's next key must not bring back the first certificate, which may be revoked.
  const current = withOrderersAsBlockSigners(named, [renewed])
  if (ordering === 'raft') expect(withOrderersAsBlockSigners(readChannelConfig('main', current, provider), [])).toEqual(current)
  const foreign = SerializedIdentity.decode(network.organization('Seller').identity('admin').identity)
  const unusable = configEdits.setBlockSigners(current, [SerializedIdentity.encode({ ...foreign, mspid })])
  expect(() => checkEditedConfig(channelConfigFrom('main', current, provider), unusable, provider, [])).toThrow(
    'no one could sign blocks',
  )
})

it('signs under the certificate that the policy names for its key', async () => {
  await using network = await start()
  const channel = network.channel('main')
  const { mspid, idBytes } = SerializedIdentity.decode(network.organization('Buyer').identity('orderer0.buyer').identity)
  const principal = SerializedIdentity.encode({ mspid, idBytes: Buffer.concat([idBytes, Buffer.from('\n')]) })
  const identities = [{ principalClassification: MSPPrincipalClassification.IDENTITY, principal }]
  await channel.setPolicy(POLICY, { version: 0, rule: { signedBy: 0, nOutOf: undefined }, identities })
  const { blockNumber } = await channel.setBatchTimeout(500)
  const [signature] = blockSignatures((await channel.block(blockNumber))!, channel.config)
  expect(Buffer.compare(signature!.identity, principal)).toBe(0)
})

it('takes no envelope while the policy lists another key in place of its own', async () => {
  await using network = await start('raft', 2)
  const channel = network.channel('main')
  const principal = network.organization('Buyer').identity('orderer0.buyer').identity
  const identities = [{ principalClassification: MSPPrincipalClassification.IDENTITY, principal }]
  await channel.setPolicy(POLICY, { version: 0, rule: { signedBy: 0, nOutOf: undefined }, identities })
  const reasons = () => network.orderers.map((orderer) => orderer.status().channels[0]!.notReadyReason)
  await expect.poll(reasons, { timeout: 60_000 }).toEqual([undefined, expect.stringContaining('does not list the key')])
})

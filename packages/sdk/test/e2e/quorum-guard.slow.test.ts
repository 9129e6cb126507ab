import { type Config, MSPPrincipalClassification } from '@heddle/api/model'
import { createNetwork, type Network } from '@heddle/sdk'
import { configEdits } from '@heddle/sdk/admin'
import { expect, it } from 'vitest'

const LOSES_QUORUM = { code: 'ORDER_CONFIG_REFUSED', data: { reason: 'CONFIG_UPDATE_LOSES_QUORUM' } }

const start = (ordering: string, orderers: number): Promise<Network> =>
  createNetwork({ organizations: ['Org1'], ordering, orderers, log: { level: 'silent' } })

it('refuses to add a BFT consenter while too few would respond, unless that is forced', async () => {
  await using network = await start('bft', 5)
  const channel = network.channel('main')
  const last = channel.config.ordering.consenters.at(-1)!
  const before = channel.config.config.channelGroup!.groups.get('Orderer')!
  const addAgain = (config: Config): Config => {
    const group = config.channelGroup!.groups.get('Orderer')!
    group.values.get('Orderers')!.value = before.values.get('Orderers')!.value
    group.policies.get('BlockValidation')!.policy = before.policies.get('BlockValidation')!.policy
    return config
  }
  await channel.update((config) => configEdits.removeConsenter(config, last.id))
  for (const name of ['orderer3.orderer', 'orderer4.orderer']) await network.orderer(name).stop()
  await expect(channel.update(addAgain)).rejects.toMatchObject({
    ...LOSES_QUORUM,
    message: expect.stringContaining('start orderer3.orderer, orderer4.orderer first'),
  })
  await channel.setBatchTimeout(300)
  await channel.update(addAgain, { force: true })
  expect(channel.config.ordering.quorum).toBe(4)
})

it.each([
  ['raft', 3],
  ['bft', 4],
])(
  'refuses to revoke a running %s consenter while another is down, but revokes the one that is down',
  async (ordering, count) => {
    await using network = await start(ordering, count)
    const channel = network.channel('main')
    // Raft needs all of its first members in order to start.
    await channel.setBatchTimeout(200)
    await network.orderer('orderer2.orderer').stop()
    await expect(channel.revoke('Orderer', 'orderer1.orderer')).rejects.toMatchObject(LOSES_QUORUM)
    await channel.revoke('Orderer', 'orderer2.orderer')
    await channel.setBatchTimeout(300)
  },
)

it('refuses to leave a stopped orderer as the only block signer', async () => {
  await using network = await start('raft', 3)
  const channel = network.channel('main')
  await channel.setBatchTimeout(200)
  await network.orderer('orderer2.orderer').stop()
  const principal = network.organization('Orderer').identity('orderer2.orderer').identity
  const identities = [{ principalClassification: MSPPrincipalClassification.IDENTITY, principal }]
  const policy = { version: 0, rule: { signedBy: 0, nOutOf: undefined }, identities }
  await expect(channel.setPolicy('/Channel/Orderer/BlockValidation', policy)).rejects.toThrow('would accept no block of')
  await channel.setBatchTimeout(300)
})

import { MSPRole, SignaturePolicyEnvelope } from '@heddle/api/model'
import { expect, it, onTestFinished } from 'vitest'
import { CHANNEL, type NodeLayout } from './layout.ts'
import { MixedNetwork } from './mixed-network.ts'
import { acquainted } from './questions/topics.ts'

it("Heddle's peer and follower stop before a transaction that only Fabric finds valid", async () => {
  const network = await MixedNetwork.create({ consensus: 'etcdraft', orderers: 1 })
  onTestFinished(() => network.close())
  await network.found()
  const [ofFabric, , ofHeddle] = network.peers as [NodeLayout, NodeLayout, NodeLayout]
  await network.kill(ofHeddle)
  await network.import(ofHeddle)
  const follow = `follow ${ofFabric.address} --channel ${CHANNEL} --msp ${network.user('Org1', 'User1')}/msp --port ${network.sparePort} --no-explorer`
  const nodes = await Promise.all([network.startHeddle(ofHeddle), network.serve('follower', 'follower', follow)])
  await acquainted(network)
  const [fabric, heddle] = [network.client(ofFabric), network.client(ofHeddle)]
  const identities = Array(10_001).fill({ principal: MSPRole.encode({ mspIdentifier: 'Org1MSP' }) })
  const policy = Buffer.from(SignaturePolicyEnvelope.encode({ identities, rule: { signedBy: 0 } })).toString('base64')
  const by = (mspId: string, value: string) => ({ arguments: ['key', value], endorsingOrganizations: [mspId] })
  await fabric.records.submit('put', by('Org1MSP', 'first'))

  const refusal = { details: [{ message: expect.stringContaining('MAX_POLICY_PRINCIPALS') }] }
  await expect(fabric.records.submit('protect', by('Org2MSP', policy))).rejects.toMatchObject(refusal)
  await expect(heddle.records.submit('protect', by('Org1MSP', policy))).rejects.toMatchObject(refusal)

  const halts = nodes.map((node) => node.waitForLine((line) => line.includes('VALIDATION_DIFFERS_FROM_FABRIC'), 120_000))
  await fabric.records.submit('protect', by('Org1MSP', policy))
  await fabric.records.submit('put', by('Org1MSP', 'second'))
  for (const line of await Promise.all(halts)) expect(line).toContain(`stopped before block ${(await fabric.height()) - 1}`)
  await network.kill(ofFabric)
  await expect(network.import(ofFabric)).rejects.toThrow('MAX_POLICY_PRINCIPALS')
})

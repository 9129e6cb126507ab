import { EnvelopeView } from '@heddle/api/ledger'
import { SignaturePolicyEnvelope } from '@heddle/api/model'
import { QUEUED } from '@heddle/core/internal/gateway/broadcast/broadcast-endpoint'
import { defineChaincode, type Network } from '@heddle/sdk'
import { afterAll, beforeAll, expect, it, vi } from 'vitest'
import { transaction } from '../../../../core/test/support/validate/test-ledger.fixture.ts'
import { expectHealthy, member, orderingOf, startNetwork } from '../../../test/bad-input/bad-input.fixture.ts'

const refusers = new Set<string>()
const chaincode = defineChaincode({
  refuse(stub) {
    refusers.add(stub.getMspID())
    throw new Error('refused')
  },
  protect: (stub) =>
    stub.setStateValidationParameter(
      'k',
      SignaturePolicyEnvelope.encode({ identities: Array(10_001).fill({}), rule: { signedBy: 0 } }),
    ),
})

let network: Network
beforeAll(async () => {
  network = await startNetwork({ channels: { main: { fabric: true }, own: {} }, chaincodes: { keys: { chaincode } } })
})
afterAll(() => network.stop())

it('endorsers name the protocol limit that a transaction exceeds only on a channel that is shared with Fabric', async () => {
  const protect = (channel: string) => network.gateway('Org1').channel(channel).contract('keys').submit('protect')
  await expect(protect('main')).rejects.toThrow('MAX_POLICY_PRINCIPALS')
  await expect(protect('own')).rejects.toMatchObject({ cause: { code: 'ENDORSER_BAD_KEY_POLICY' } })
})

it('a gateway sends a proposal, whose signature salts private records, to other organizations only once it has planned', async () => {
  const refuse = (channel: string) => network.gateway('Org1').channel(channel).contract('keys').submit('refuse')
  await expect(refuse('main')).rejects.toThrow('refused')
  await expectHealthy(network)
  expect([...refusers]).toEqual(['Org1MSP'])
  await expect(refuse('own')).rejects.toThrow('refused')
  await expect.poll(() => [...refusers]).toEqual(['Org1MSP', 'Org2MSP'])
})

it('orderers refuse such a transaction only on that channel', async () => {
  const creator = await member(network)
  const order = async (channel: string) =>
    orderingOf(network, channel).broadcast(
      new EnvelopeView(await transaction({ ['n'.repeat(513)]: { reads: { a: null } } }, { channel, creator })),
    )
  await expect(order('main')).rejects.toMatchObject({ code: 'ORDER_EXCEEDS_PROTOCOL_LIMIT' })
  await order('own')
  await expectHealthy(network)
})

it('a transaction that an orderer has only queued counts as submitted once it is in a block', async () => {
  const orderer = orderingOf(network)
  const broadcast = orderer.broadcast.bind(orderer)
  const submit = async (timeouts = {}) =>
    (
      await network.gateway('Org1', { timeouts }).channel('main').contract('asset').newProposal('put', 'a', '1').endorse()
    ).submit()
  using queue = vi.spyOn(orderer, 'broadcast').mockImplementation((...call) => broadcast(...call).then(() => QUEUED))
  await submit()
  queue.mockResolvedValue(QUEUED)
  await expect(submit({ submit: 200 })).rejects.toMatchObject({ code: 'OUTCOME_UNKNOWN' })
})

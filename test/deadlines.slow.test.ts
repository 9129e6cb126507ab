// A deadline, as each kind of client meets it with each ordering plugin.
import { createPrivateKey } from 'node:crypto'
import * as grpc from '@grpc/grpc-js'
import { connect } from '@heddle/client'
import { serveFabric } from '@heddle/fabric'
import { type ChaincodeStub, createNetwork, systemClock } from '@heddle/sdk'
import { connect as connectAsFabric, signers } from '@hyperledger/fabric-gateway'
import { expect, it, onTestFinished, vi } from 'vitest'
import { SETUPS, type SetupName } from './migration/migration.fixture.ts'

const MINUTE_MS = 60_000

async function bids(stub: ChaincodeStub) {
  const [deadline = ''] = stub.getFunctionAndParameters().params
  await stub.putState(stub.getTxID(), Buffer.from(deadline))
  return { status: 200, message: `order by ${deadline}` }
}

it.each(Object.keys(SETUPS) as SetupName[])(
  '%s refuses a late transaction, but not the late copy of a timely one',
  async (setup) => {
    await using network = await createNetwork({
      organizations: ['Org1'],
      ...SETUPS[setup],
      chaincodes: { bids: { chaincode: bids } },
    })
    await using services = await serveFabric(network, { limits: { grace: 50 } })
    const address = services.address('peer0.org1')!
    const { mspId, privateKey, certificate } = network.organization('Org1').identity('client')
    using remote = await connect({ address, tls: false }, { identity: { mspId, privateKey, certificate }, channel: 'main' })
    const client = new grpc.Client(address, grpc.credentials.createInsecure())
    onTestFinished(() => client.close())
    const signer = signers.newPrivateKeySigner(createPrivateKey(privateKey))
    const fabric = connectAsFabric({ client, identity: { mspId, credentials: Buffer.from(certificate) }, signer })

    const deadline = new Date(Date.now() + 5 * MINUTE_MS).toISOString()
    const timely = await remote.contract('bids').newProposal('bid', deadline).endorse()
    const status = await (await timely.submit()).getStatus()
    expect(status.successful).toBe(true)

    const now = vi.spyOn(systemClock, 'now').mockImplementation(() => Date.now() + 6 * MINUTE_MS)
    onTestFinished(() => now.mockRestore())
    const { height } = network.channel('main')
    expect(await (await timely.submit()).getStatus()).toMatchObject({ successful: true, blockNumber: status.blockNumber })
    const message = expect.stringContaining(`had to be ordered by ${deadline}`)
    for (const gateway of [network.gateway('Org1'), remote])
      await expect(gateway.contract('bids').submit('bid', deadline)).rejects.toMatchObject({
        code: 'SUBMIT_REFUSED',
        message,
        data: { details: expect.arrayContaining([expect.objectContaining({ code: 'ORDER_DEADLINE_PASSED' })]) },
      })
    await expect(fabric.getNetwork('main').getContract('bids').submitTransaction('bid', deadline)).rejects.toMatchObject({
      code: grpc.status.ABORTED,
      message,
    })
    expect(network.channel('main').height).toBe(height)
  },
)

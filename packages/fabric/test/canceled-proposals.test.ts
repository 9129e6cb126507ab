import { connect, constants } from 'node:http2'
import { EndorseRequest, SignedProposal } from '@heddle/api/model'
import { serveFabric } from '@heddle/fabric'
import { createNetwork, defineChaincode } from '@heddle/sdk'
import { expect, it, onTestFinished, vi } from 'vitest'
import { SimulationQueue } from '../../core/src/endorse/simulation-queue.ts'
import { frame } from '../src/grpc/frame-reader.ts'

// An EvaluateRequest has the same fields.
const gatewayRequest = (proposedTransaction: SignedProposal) => EndorseRequest.encode({ proposedTransaction })

it.each([
  ['/gateway.Gateway/Evaluate', gatewayRequest],
  ['/gateway.Gateway/Endorse', gatewayRequest],
  ['/protos.Endorser/ProcessProposal', (signed: SignedProposal) => SignedProposal.encode(signed)],
])('takes a canceled call of %s out of the queue of simulations, and tries no other peer', async (path, encode) => {
  const gate = Promise.withResolvers<void>()
  const started: string[] = []
  const chaincode = defineChaincode({
    async wait(_stub, name = '') {
      started.push(name)
      await gate.promise
    },
  })
  await using network = await createNetwork({
    organizations: [{ name: 'Org1', peers: 2 }],
    base: import.meta.url,
    limits: { concurrentSimulations: 1 },
    chaincodes: { slow: { chaincode } },
  })
  await using services = await serveFabric(network)
  const session = connect(`http://${services.address('peer0.org1')}`)
  onTestFinished(() => session.destroy())
  const contract = network.gateway('Org1').contract('slow')
  const first = contract.evaluate('wait', 'first')
  await expect.poll(() => started, { timeout: 30_000 }).toEqual(['first'])

  using enter = vi.spyOn(SimulationQueue.prototype, 'enter')
  const proposalBytes = contract.newProposal('wait', 'canceled').getMessage()
  const signature = await network.organization('Org1').identity('client').signer!.sign(proposalBytes)
  const stream = session.request({ ':method': 'POST', ':path': path, 'content-type': 'application/grpc' })
  stream.end(frame(encode({ proposalBytes, signature })))
  await expect.poll(() => enter.mock.results.length, { timeout: 30_000 }).toBe(1)
  stream.close(constants.NGHTTP2_CANCEL)
  await expect(enter.mock.results[0]!.value).rejects.toThrow('the client disconnected')

  gate.resolve()
  await Promise.all([first, contract.evaluate('wait', 'last')])
  expect(started).toEqual(['first', 'last'])
})

import { serveFabric } from '@heddle/fabric'
import { createNetwork } from '@heddle/sdk'
import { common, peer } from '@hyperledger/fabric-protos'
import { expect, it, onTestFinished, vi } from 'vitest'
import { identityOf, memberOf, ProtosClient, type SigningIdentity, signature } from './protos-client.fixture.ts'

it("serves Fabric's snapshot requests and Heddle's commands to the peer's administrators only", async () => {
  await using network = await createNetwork({ organizations: ['Org1', 'Org2'] })
  await using services = await serveFabric(network)
  const client = new ProtosClient(services.address('peer0.org1')!)
  onTestFinished(() => client.close())
  const admin = memberOf(network, 'Org1', 'admin')
  const send = async (path: string, request: Uint8Array, signer: SigningIdentity) => {
    const signed = new peer.SignedSnapshotRequest()
    signed.setRequest(request)
    signed.setSignature(await signature(signer, request))
    return client.unary(path, signed.serializeBinary())
  }
  const call = (method: string, block: number, as = admin, signer = as) => {
    const header = new common.SignatureHeader()
    header.setCreator(identityOf(as))
    const request = new peer.SnapshotRequest()
    request.setSignatureHeader(header)
    request.setChannelId('main')
    request.setBlockNumber(block)
    return send(`/protos.Snapshot/${method}`, request.serializeBinary(), signer)
  }
  const pending = async () =>
    peer.QueryPendingSnapshotsResponse.deserializeBinary(await call('QueryPendings', 0)).getBlockNumbersList()
  const run = async (fields: object, as = admin) => {
    const creator = Buffer.from(identityOf(as)).toString('base64')
    const command = { action: 'list', channel: 'main', creator, peer: 'peer0.org1', time: Date.now(), ...fields }
    return JSON.parse(Buffer.from(await send('/heddle.Snapshot/Run', Buffer.from(JSON.stringify(command)), as)).toString())
  }

  const member = memberOf(network, 'Org1')
  for (const other of [member, memberOf(network, 'Org2', 'admin')]) {
    for (const method of ['Generate', 'Cancel', 'QueryPendings'])
      await expect(call(method, 9, other)).rejects.toMatchObject({ code: 2 })
    await expect(run({}, other)).rejects.toMatchObject({ code: 2 })
  }
  await expect(call('Generate', 9, admin, member)).rejects.toThrow('invalid signature')
  await expect(run({ peer: 'peer0.org2' })).rejects.toThrow('is for peer0.org2')
  await expect(run({ time: 0 })).rejects.toThrow('too far')
  await expect(client.unary('/protos.Snapshot/Generate', Uint8Array.of(255))).rejects.toMatchObject({ code: 3 })

  await call('Generate', 9)
  await expect(call('Generate', 9)).rejects.toThrow('duplicate snapshot request for block number 9')
  expect(await pending()).toEqual([9])
  await call('Cancel', 9)
  await call('Generate', 0)
  await vi.waitFor(async () => expect(await pending()).toEqual([]), 30_000)
  expect(await run({})).toMatchObject({ result: { first: 0, snapshots: [{ channel: 'main', block: 0 }] } })
  expect(await run({ action: 'prune', block: 4 })).toMatchObject({ error: { code: 'SNAPSHOT_BAD_REQUEST' } })
})

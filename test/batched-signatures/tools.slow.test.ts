// An operator enables batched signatures on a running network, and then uses the clients and tools as before.

import { createPrivateKey } from 'node:crypto'
import { readFile, writeFile } from 'node:fs/promises'
import * as grpc from '@grpc/grpc-js'
import { batchedFormat } from '@heddle/batched-signatures'
import { connect } from '@heddle/client'
import { serveConfigured, serveFabric } from '@heddle/fabric'
import { networkFile } from '@heddle/sdk'
import { verifyFolder } from '@heddle/sdk/admin'
import { freePorts } from '@heddle/testkit'
import * as fabric from '@hyperledger/fabric-gateway'
import { expect, it } from 'vitest'
import { eventually, Site } from '../../packages/cli/test/backup.fixture.ts'
import { batchedIn } from './signatures.fixture.ts'

const IDENTITY = 'identity: batched-signatures'
let keys = 0

/** Submits bursts until the ledger shows the expected kinds of signature. Which calls meet in one turn depends on the sockets. */
async function writeUntil(site: Site, submit: (key: string) => Promise<unknown>, expected: object): Promise<void> {
  const channel = site.network.channel('main')
  await eventually(async () => {
    const from = channel.height
    await Promise.all(Array.from({ length: 40 }, () => submit(`key ${keys++}`)))
    expect(await batchedIn(channel.blocks(from))).toEqual(expected)
  })
}

it('the command enables them midway, clients of both kinds commit, and the tools read the ledger with the plugin only', async () => {
  const [peer, orderer] = await freePorts(2)
  const services = `services: { peer0.org1: '127.0.0.1:${peer}', orderer0.orderer: '127.0.0.1:${orderer}' }`
  const site = await Site.start(`organizations: [{ name: Org1, peers: 2 }]\ndissemination: gossip\n${services}`)
  await site.write('before')
  await writeFile(site.path('network.yaml'), `${await readFile(site.path('network.yaml'))}${IDENTITY}\n`)
  await site.restart()
  await site.backup('peer1.org1')
  {
    await using _ = await serveConfigured(site.network)
    expect(await site.heddle('channel', 'update', '--capability', batchedFormat.capability, '--yes')).toMatchObject({
      event: 'updated',
      diff: expect.arrayContaining([expect.stringContaining('the ledger cannot return to Fabric')]),
    })
    for (const session of [true, false]) {
      using gateway = await connect(networkFile(site.path('network.yaml')), { signatureFormat: batchedFormat, session })
      await writeUntil(site, (key) => gateway.contract('notes').submit('write', key), { creators: true, endorsements: true })
    }
    expect(await site.heddle('channel', 'update', '--set', 'Orderer/BatchTimeout=timeout:30ms', '--yes')).toMatchObject({
      event: 'updated',
    })
  }
  {
    await using plain = await serveFabric(site.network)
    const { mspId, certificate, privateKey } = site.network.organization('Org1').identity('client')
    const client = new grpc.Client(plain.address('peer0.org1')!, grpc.credentials.createInsecure())
    const signer = fabric.signers.newPrivateKeySigner(createPrivateKey(privateKey))
    using gateway = fabric.connect({ client, identity: { mspId, credentials: Buffer.from(certificate) }, signer })
    const contract = gateway.getNetwork('main').getContract('notes')
    await writeUntil(site, (key) => contract.submitTransaction('write', key), { creators: false, endorsements: true })
    client.close()
  }

  // The restored peer validates the blocks on both sides of the change in one go.
  await site.network.stop()
  await site.restore('peer1.org1')
  await site.restart()
  await site.network.channel('main').synchronize()
  const [first, second] = site.network.peers.map((each) => each.commitHash('main'))
  expect(second).toBe(first)
  await site.network.stop()

  const ledger = site.path('data/nodes/peer0.org1')
  expect(await site.heddle('node', 'rebuild', '--node', 'peer0.org1')).not.toHaveProperty('error')
  expect(await site.heddle('verify', ledger)).toMatchObject({ verified: true, stateEqual: true })
  await expect(verifyFolder(ledger)).rejects.toMatchObject({
    code: 'VALIDATION_CAPABILITY_UNKNOWN',
    message: expect.stringContaining('configure the identity plugin that provides it'),
  })
})

// Measures the figures that SECURITY.md gives for work that depends on the state. Each attack gets an orderer and a peer on LevelDB, and
// the peer is restarted before the measured transaction. What ingress refuses is ordered all the same, and marked.
// Usage: node main.ts [PATTERN] [SCALE]

import { randomBytes, sign } from 'node:crypto'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { OrderingService } from '@heddle/api'
import type { Signer } from '@heddle/api/identity'
import { toLowS } from '@heddle/api/internal/model/der-signature'
import { submissionOf } from '@heddle/api/internal/ordering/submission'
import { validationCodeName } from '@heddle/api/ledger'
import * as model from '@heddle/api/model'
import { createNetwork, defineChaincode } from '@heddle/sdk'
import { componentsOf } from '../../support/network-components.ts'
import { metered, slowdown } from '../cost/meter.ts'
import { ATTACKS, type Results } from './attacks.ts'

async function envelopeOf(
  { chaincode: name = 'plain', collections = {}, ...kv }: Results,
  signer: Omit<Signer, 'mspId'>,
): Promise<Uint8Array> {
  const [nonce, creator] = [randomBytes(24), signer.identity]
  const signatureHeader = model.SignatureHeader.encode({ creator, nonce })
  const channelHeader = model.ChannelHeader.encode({
    type: model.HeaderType.ENDORSER_TRANSACTION,
    channelId: 'main',
    txId: model.transactionId(nonce, creator),
    extension: model.ChaincodeHeaderExtension.encode({ chaincodeId: { name } }),
  })
  const collectionHashedRwset = Object.entries(collections).map(([collectionName, hashed]) => ({
    collectionName,
    hashedRwset: model.HashedRWSet.encode(hashed),
  }))
  const results = model.TxReadWriteSet.encode({
    nsRwset: [{ namespace: name, rwset: model.KVRWSet.encode(kv), collectionHashedRwset }],
  })
  const proposalResponsePayload = model.ProposalResponsePayload.encode({
    proposalHash: model.proposalHash(channelHeader, signatureHeader, nonce),
    extension: model.ChaincodeAction.encode({ results, response: { status: 200 }, chaincodeId: { name, version: '1' } }),
  })
  const endorsements = [{ endorser: creator, signature: await signer.sign(Buffer.concat([proposalResponsePayload, creator])) }]
  const action = model.ChaincodeActionPayload.encode({
    chaincodeProposalPayload: nonce,
    action: { proposalResponsePayload, endorsements },
  })
  const data = model.Transaction.encode({ actions: [{ header: signatureHeader, payload: action }] })
  const payload = model.Payload.encode({ header: { channelHeader, signatureHeader }, data })
  return model.Envelope.encode({ payload, signature: await signer.sign(payload) })
}

async function measure(attack: (typeof ATTACKS)[string], scale: number, folder: string): Promise<string> {
  const policy = "OR('MalloryMSP.member')"
  const definition = { chaincode: defineChaincode({ async nothing() {} }), endorsement: policy }
  const collections = Array.from({ length: 500 }, (_, i) => ({ name: `c${i}`, policy, requiredPeerCount: 0, blockToLive: i + 1 }))
  await using network = await createNetwork({
    organizations: ['Victim', 'Mallory'],
    chaincodes: {
      plain: { ...definition, collections },
      indexed: { ...definition, indexes: [{ name: 'owner', fields: ['owner'] }] },
    },
    storage: { folder },
    log: { level: 'silent' },
  })
  await network.peer('peer0.mallory').stop()
  const peer = network.peer('peer0.victim')
  const host = componentsOf(network).nodes.orderers.get('orderer0.orderer')!.host('main')!
  const { identity, privateKey } = network.organization('Mallory').identity('client')
  const signer = { identity, sign: (message: Uint8Array) => toLowS(sign('sha256', message, privateKey!)) }
  let refusal = ''
  const commit = async (envelope: Uint8Array) => {
    const { blockNumber } = await host.broadcast(envelope).catch(({ code }) => {
      refusal = `, after ${code} was bypassed`
      const { service } = host as unknown as { service: OrderingService }
      return service.submit(submissionOf(new model.EnvelopeView(envelope), host.config.sequence))
    })
    await peer.reach('main', blockNumber + 1)
    const flags = (await network.channel('main').block(blockNumber))!.metadataAt(model.BlockMetadataIndex.TRANSACTIONS_FILTER)
    return { blockNumber, code: validationCodeName(flags[0]!) }
  }
  const store = async (results: Results): Promise<number> => {
    const { blockNumber, code } = await commit(await envelopeOf(results, signer))
    if (code !== 'VALID') throw new Error(`the state could not be stored: ${code}`)
    return blockNumber
  }
  const envelope = await envelopeOf(await attack({ identity, store }, scale), signer)
  await peer.stop()
  await peer.start()
  const { cpuMs, stallMs, result } = await metered(() => commit(envelope))
  return `${(cpuMs / 1000).toFixed(2)} s of CPU time, a stall of ${Math.round(stallMs)} ms, ${result.code}${refusal}`
}

const [pattern = '', scale = '1'] = process.argv.slice(2)
console.log(`This machine takes ${slowdown().toFixed(1)} times as long as the one for which the costs were chosen.`)
for (const [name, attack] of Object.entries(ATTACKS)) {
  if (!new RegExp(pattern).test(name)) continue
  const folder = mkdtempSync(join(tmpdir(), 'heddle-stored-state-'))
  try {
    console.log(`${name}: ${await measure(attack, Number(scale), folder)}`)
  } finally {
    rmSync(folder, { recursive: true })
  }
}

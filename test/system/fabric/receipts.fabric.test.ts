import { createPrivateKey } from 'node:crypto'
import { readdir, readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { connect, webCryptoSigner } from '@heddle/client'
import { serveRelay } from '@heddle/rest'
import { expect, it, onTestFinished } from 'vitest'
import { eventually } from '../support/eventually.ts'
import { CHANNEL, type NodeLayout } from './layout.ts'
import { MixedNetwork } from './mixed-network.ts'

const BOTH = { endorsingOrganizations: ['Org1MSP', 'Org2MSP'] }
const SECRET = 'a secret that no receipt has'

it('a WebCrypto key signs through a relay in front of Fabric, whose receipts verify after its nodes have stopped', async () => {
  const network = await MixedNetwork.create({ consensus: 'etcdraft', orderers: 1 })
  onTestFinished(() => network.close())
  await network.found()
  const [peer] = network.peers as [NodeLayout]
  await using relay = await serveRelay({
    peer: { address: peer.address, tls: { roots: join(peer.keys, 'tls/ca.crt') } },
    channel: CHANNEL,
    chaincodes: ['records'],
    events: ['records'],
    port: 0,
  })
  const credential = async (name: string): Promise<Buffer> => {
    const folder = join(network.user('Org1', 'User1'), 'msp', name)
    return readFile(join(folder, (await readdir(folder))[0]!))
  }
  const pkcs8 = createPrivateKey(await credential('keystore')).export({ type: 'pkcs8', format: 'der' })
  const key = await crypto.subtle.importKey('pkcs8', pkcs8, { name: 'ECDSA', namedCurve: 'P-256' }, false, ['sign'])
  const identity = { mspId: 'Org1MSP', certificate: await credential('signcerts'), signer: webCryptoSigner(key) }
  using gateway = await connect({ relay: relay.url }, { channel: CHANNEL, identity })
  const channel = gateway.channel(CHANNEL)
  const records = channel.contract('records')

  const call = { ...BOTH, transient: { secret: SECRET } }
  const submitted = await eventually('the peers know each other', () => records.submitAsync('put', 'ann', '5', call))
  expect((await submitted.getStatus()).status).toBe('VALID')
  for await (const { transactionId } of channel.chaincodeEvents('records', { startBlock: 0 })) {
    expect(transactionId).toBe(submitted.getTransactionId())
    break
  }
  const payment = await channel.receipt(submitted.getTransactionId(), BOTH)
  expect(Buffer.from(payment).includes(SECRET)).toBe(false)
  await network.write('payment.receipt', payment)
  await network.write('read.receipt', await records.newProposal('get', 'ann', BOTH).receipt())
  await network.write('unsent.receipt', await records.newProposal('add', 'ann', BOTH).receipt())
  await expect(channel.contract('qscc').evaluate('GetBlockByNumber', CHANNEL, '1')).rejects.toThrow('does not serve')
  await network.peerCommand(peer, `channel fetch config config.block ORDERER -c ${CHANNEL}`)
  await network.kill(...network.peers, ...network.orderers)

  await network.heddle('', 'receipt trust config.block --chaincode records -o trust.json')
  const verify = (name: string) => network.heddle('', `receipt verify ${name}.receipt --trust trust.json`)
  expect(await verify('payment')).toMatch(/function +put\nargument 1 +ann\n.*(vouched for by +Org[12]MSP.*){2}has taken effect/s)
  expect(await verify('read')).toMatch(/result +5\n.*Nothing was committed/s)
  await expect(verify('unsent')).rejects.toThrow('writes to the ledger')
})

import { mkdtemp, readdir, readFile, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { signerOfKey } from '@heddle/identity-x509'
import { createNetwork, defineChaincode, type NetworkOptions, Tokens } from '@heddle/sdk'
import { expect, it, onTestFinished } from 'vitest'

it('runs a peer without a key file only if its Signer is overridden', async () => {
  const folder = await mkdtemp(join(tmpdir(), 'heddle-signer-'))
  onTestFinished(() => rm(folder, { recursive: true }))
  const notes = defineChaincode({ write: (stub, key) => stub.putState(key, Buffer.from('text')) })
  const options: NetworkOptions = { organizations: ['Org1'], storage: { folder }, chaincodes: { notes: { chaincode: notes } } }
  const first = await createNetwork(options)
  const { mspId, identity } = first.peer('peer0.org1').identity
  await first.stop()
  const keystore = join(folder, 'organizations/peerOrganizations/org1/peers/peer0.org1/msp/keystore')
  const sign = signerOfKey(await readFile(join(keystore, (await readdir(keystore))[0]!), 'utf8'))
  await rm(keystore, { recursive: true })

  const corrupt = { code: 'NETWORK_DATA_CORRUPT', message: expect.stringContaining('peer0.org1') }
  await expect(createNetwork(options)).rejects.toMatchObject(corrupt)
  await expect(createNetwork({ ...options, overrides: { node() {} } })).rejects.toMatchObject(corrupt)

  const network = await createNetwork({
    ...options,
    overrides: {
      node(container, { role }) {
        if (role === 'peer') container.register(Tokens.Signer, { useValue: { mspId, identity, sign } })
      },
    },
  })
  try {
    await network.gateway('Org1').channel('main').contract('notes').submit('write', 'n1')
  } finally {
    await network.stop()
  }
})

import { mkdtempDisposable } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createNetwork, defineChaincode } from '@heddle/sdk'
import { expect, it } from 'vitest'

const chaincode = defineChaincode({
  put: (stub, value = '') => stub.putState('key', value),
  get: (stub) => stub.getState('key'),
})

it('of two concurrent calls with one nonce, only the one that took effect succeeds', async () => {
  // An orderer accepts both only while it is writing the first one's block.
  await using folder = await mkdtempDisposable(join(tmpdir(), 'heddle-nonce-'))
  await using network = await createNetwork({
    organizations: [{ name: 'Org1', peers: 2 }],
    chaincodes: { notes: { chaincode } },
    storage: { folder: folder.path },
  })
  const notes = network.gateway('Org1').contract('notes')
  for (let round = 0; round < 10; round++) {
    const options = { nonce: Buffer.alloc(24, round), avoidConflicts: false }
    const succeeded: string[] = []
    const put = (value: string) =>
      notes.submit('put', value, options).then(
        () => succeeded.push(value),
        ({ code }) => expect(['ENDORSE_REFUSED', 'SUBMIT_REFUSED', 'TRANSACTION_INVALID']).toContain(code),
      )
    await Promise.all([put(`a${round}`), put(`b${round}`)])
    expect(succeeded).toEqual([String(await notes.evaluate('get'))])
  }
})

import solo from '@heddle/consensus-solo'
import memory from '@heddle/storage/memory'
import { expect, it } from 'vitest'
import { startChosenNetwork } from '../src/network.ts'

it('commits a transaction with the four chosen plugins', async () => {
  await using network = await startChosenNetwork()
  expect(network.status()).toMatchObject({ ordering: solo.name, stateDb: memory.name })
  await network.gateway('Org1').contract('notes').submit('put', 'greeting', 'hello')
  expect(Buffer.from(await network.gateway('Org1').contract('notes').evaluate('get', 'greeting')).toString()).toBe('hello')
})

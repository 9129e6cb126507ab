import { startChosenNetwork } from './network.ts'

const network = await startChosenNetwork()
try {
  await network.gateway('Org1').contract('notes').submit('put', 'greeting', 'hello')
  const text = await network.gateway('Org2').contract('notes').evaluate('get', 'greeting')
  console.log(`Org2 reads: ${Buffer.from(text)}`)
} finally {
  await network.stop()
}

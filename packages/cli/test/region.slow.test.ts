import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { freePorts } from '@heddle/testkit'
import { expect, it } from 'vitest'
import { DevFolder } from './dev.fixture.ts'

const CHAINCODE = `export default {
  Init: async () => ({ status: 200 }),
  Invoke: async () => ({ status: 200, payload: Buffer.from([new Date(0), (1234.5).toLocaleString()].join(' ')) }),
}`

it.each(['process', 'worker', 'inline'])(
  'modules (%s) and projects see UTC and en-US on a machine that has neither',
  async (chaincodeRuntime) => {
    await using folder = await DevFolder.make()
    await folder.project({ 'package.json': '{ "type": "module", "main": "index.js" }', 'index.js': CHAINCODE }, 'region')
    const [peer, orderer] = await freePorts(2)
    const services = { 'peer0.org1': `127.0.0.1:${peer}`, 'orderer0.orderer': `127.0.0.1:${orderer}` }
    const chaincodes = { module: { module: './region/index.js' }, project: { project: './region' } }
    await writeFile(
      join(folder.path, 'network.yaml'),
      JSON.stringify({ organizations: ['Org1'], services, chaincodeRuntime, chaincodes }),
    )
    await folder.start(['up'], { TZ: 'Asia/Tokyo', LC_ALL: 'de_DE.UTF-8' }).next('ready')
    for (const name of Object.keys(chaincodes))
      expect(await folder.heddle('query', name, 'show')).toBe(
        'Thu Jan 01 1970 00:00:00 GMT+0000 (Coordinated Universal Time) 1,234.5',
      )
  },
)

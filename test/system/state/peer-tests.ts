// Whole peers on the servers: readiness, the read cache, and moving from store to store.
import assert from 'node:assert/strict'
import { existsSync, mkdtempDisposableSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { createNetwork, defineChaincode, type NetworkOptions } from '@heddle/sdk'
import { freePorts, TcpProxy } from '@heddle/testkit'
import { Child } from '../../../packages/testkit/src/child.ts'
import { HEDDLE } from '../support/processes.ts'
import type { StoreTest } from './store-suite.ts'
import type { ServerStore } from './stores.ts'

const COLLECTION = '_implicit_org_Org1MSP'

const notes = defineChaincode({
  async write(stub, key, text) {
    await stub.putState(key, Buffer.from(text))
    await stub.putPrivateData(COLLECTION, key, Buffer.from(`private ${text}`))
  },
  read: async (stub, key) =>
    `${Buffer.from(await stub.getState(key))}, ${Buffer.from(await stub.getPrivateData(COLLECTION, key))}`,
})

async function start(folder: string, options: Partial<NetworkOptions>) {
  const basics = { organizations: ['Org1'], chaincodes: { notes: { chaincode: notes } }, log: { level: 'silent' } } as const
  const network = await createNetwork({ ...basics, storage: { folder: join(folder, 'data') }, ...options })
  const contract = network.gateway('Org1').contract('notes')
  return {
    write: (key: string, text: string) => contract.submit('write', key, text),
    read: async (key: string) => Buffer.from(await contract.evaluate('read', key)).toString(),
    [Symbol.asyncDispose]: () => network.stop(),
  }
}

async function count(results: AsyncIterable<unknown>): Promise<string> {
  let found = 0
  for await (const _ of results) found++
  return String(found)
}

const vault = defineChaincode({
  put: (stub, key) => stub.putPrivateData(COLLECTION, key, '{}'),
  purge: (stub, key) => stub.purgePrivateData(COLLECTION, key),
  range: (stub) => count(stub.getPrivateDataByRange(COLLECTION, '', '')),
  query: (stub) => count(stub.getPrivateDataQueryResult(COLLECTION, '{"selector":{}}')),
})

export function peerTests(test: StoreTest): void {
  test('a peer refuses ranges and queries of a collection for as long as it lacks a live value', async (store) => {
    await using network = await createNetwork({
      organizations: ['Org1', 'Org2'],
      chaincodes: { vault: { chaincode: vault } },
      stateDb: store.plugin(store.options()),
      log: { level: 'silent' },
    })
    const contract = network.gateway('Org1').contract('vault')
    const answersAfter = async (fcn: string, key: string): Promise<string[]> => {
      await contract.submit(fcn, key)
      await network.channel('main').synchronize()
      const ask = (read: string, mspId: string) =>
        contract.evaluate(read, { endorsingOrganizations: [mspId] }).then(
          (result) => Buffer.from(result).toString(),
          (error) => error.data.details[0].code,
        )
      return Promise.all(['Org1MSP', 'Org2MSP'].flatMap((mspId) => [ask('range', mspId), ask('query', mspId)]))
    }
    const refused = ['PRIVATE_DATA_UNAVAILABLE', 'PRIVATE_DATA_UNAVAILABLE']
    assert.deepEqual(await answersAfter('put', 'a'), ['1', '1', ...refused])
    assert.deepEqual(await answersAfter('put', 'a'), ['1', '1', ...refused])
    assert.deepEqual(await answersAfter('purge', 'b'), ['1', '1', ...refused])
    assert.deepEqual(await answersAfter('purge', 'a'), ['0', '0', '0', '0'])
  })

  test('a peer waits for its server, reads definitions once, and is not ready during an outage', async (store) => {
    using folder = mkdtempDisposableSync(join(tmpdir(), 'heddle-state-'))
    using proxy = await TcpProxy.to(store.server.url)
    const [port] = await freePorts(1)
    const becomes = async (status: number): Promise<void> => {
      while ((await fetch(`http://127.0.0.1:${port}/readyz`)).status !== status) await sleep(50)
    }
    proxy.onData = () => {
      proxy.onData = undefined
      proxy.disconnect()
      setTimeout(() => proxy.reconnect(), 200)
    }
    await using peer = await start(folder.path, {
      stateDb: store.plugin(store.options(proxy.url)),
      operations: { port: port! },
    })
    await peer.write('k', 'first')
    await peer.read('k')

    let sent = ''
    proxy.onData = (data, sender) => {
      if (sender === 'client') sent += data.toString('latin1')
    }
    for (const text of ['second', 'third']) await peer.write('k', text)
    assert.equal(await peer.read('k'), 'third, private third')
    const mentions = (text: string) => [text, Buffer.from(text).toString('hex')].some((each) => sent.includes(each))
    assert.deepEqual([mentions('notes k'), mentions('_lifecycle')], [true, false])

    proxy.disconnect()
    await becomes(503)
    proxy.reconnect()
    await becomes(200)
    await peer.write('k', 'fourth')
  })
}

/** Moves one peer through all stores with the `heddle` command. */
export async function rebuildOnEachStore(couch: ServerStore, postgres: ServerStore): Promise<void> {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'heddle-state-'))
  const file = join(folder.path, 'network.yaml')
  const levelFolder = join(folder.path, 'data/nodes/peer0.org1/ledgers/main/state')
  {
    await using peer = await start(folder.path, {})
    await peer.write('level', 'v')
  }
  const written = ['level']
  for (const [use, store] of [
    ['postgres', postgres],
    ['couchdb', couch],
    ['level', undefined],
  ] as const) {
    const options = store?.options()
    writeFileSync(file, JSON.stringify({ organizations: ['Org1'], stateDbByPeer: { 'peer0.org1': { use, options } } }))
    const output = await Child.node('heddle', HEDDLE, ['node', 'rebuild', '-c', file, '--node', 'peer0.org1']).output()
    assert.match(output, new RegExp(`main: rebuilt \\d+ keys.*\\nthe state of peer0.org1 is in @heddle/.*${use}`))
    assert.equal(existsSync(levelFolder), use === 'level')
    if (options !== undefined) assert.equal((await store!.list(`${options.prefix}_`)).length, 1)
    const verified = await Child.node('heddle', HEDDLE, ['verify', dirname(levelFolder), '-c', file]).output()
    assert.match(verified, /stored state +equal/)
    if (options !== undefined) {
      // As after the restore of a backup that predates the channel, but with its private data.
      for (const name of ['blocks', 'blocks-index', 'history']) rmSync(join(levelFolder, '..', name), { recursive: true })
      const rebuild = (...flags: string[]) =>
        Child.node('heddle', HEDDLE, ['node', 'rebuild', '-c', file, '--node', 'peer0.org1', ...flags]).output()
      await assert.rejects(rebuild(), /there are no blocks/)
      await rebuild('--allow-missing-private-data')
    }
    await using peer = await start(folder.path, { stateDb: options === undefined ? 'level' : store!.plugin(options) })
    for (const key of written) assert.equal(await peer.read(key), 'v, private v')
    await peer.write(use, 'v')
    written.push(use)
  }
}

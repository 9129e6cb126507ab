// The upkeep and the inspection of a ledger. The size is its number of transactions.
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { rm } from 'node:fs/promises'
import { join } from 'node:path'
import { serveExplorer } from '@heddle/explorer'
import { backUpNode, rebuildState, receiptTrust, restoreNode, verifyFolder, verifyReceipt } from '@heddle/sdk/admin'
import { signaturesAndHashes } from '../floors.ts'
import { filledNetwork } from '../local-network.ts'
import { answers, type Input, type Row, type Work } from '../row.ts'

type Local = Awaited<ReturnType<typeof filledNetwork>>
type Prepare = (local: Local, input: Input) => Promise<Work> | Work

const TRANSACTION_BYTES = 3_000
const FLOORS = {
  'the signatures alone': (_, { size }) => signaturesAndHashes(2 * size, size * TRANSACTION_BYTES),
  'reading its blocks':
    ({ network, peer }, { size }) =>
    async () => {
      let keys = 0
      for (let number = 1; number < peer.height('main'); number++) {
        const block = (await network.channel('main').block(number))!
        for (const [i] of block.data.entries())
          keys +=
            block
              .envelope(i)
              .transaction.actions[0]!.rwset()
              .namespaces.find((each) => each.namespace === 'plain')?.kv.writes.length ?? 0
      }
      assert.ok(keys >= size)
    },
  'tar and sha256sum':
    ({ ledger }) =>
    () =>
      execFileSync('sh', ['-c', 'tar -c . 2>/dev/null | sha256sum'], { cwd: ledger }),
  'one query':
    ({ plain }) =>
    () =>
      plain.evaluate('get', 'key1'),
  'three signatures': () => signaturesAndHashes(3),
} satisfies Record<string, Prepare>

function row(name: string, baseline: keyof typeof FLOORS, prepare: Prepare): Row {
  return {
    name,
    baseline,
    sizes: [400, 4_000],
    isFlat: baseline === 'one query' || baseline === 'three signatures',
    async prepare(input) {
      const local = await input.shared(`${input.size}`, (stack) => filledNetwork({ ...input, stack }))
      return [await prepare(local, input), await FLOORS[baseline](local, input)]
    },
  }
}

let peers = 0
async function addPeer({ network, peer }: Local, options = {}) {
  const name = `new${peers++}.org1`
  await network.organization('Org1').addPeer(name, options)
  const added = network.peer(name)
  await added.reach('main', peer.height('main'))
  assert.equal(added.commitHash('main'), peer.commitHash('main'))
  await added.stop()
  return added
}

const newestId = async ({ network }: Local) =>
  (await network.channel('main').block(network.channel('main').height - 1))!.envelope(0).txId

const page = (name: string, pathOf: (id: string) => string, expected: string): Row =>
  row(`the explorer's ${name}`, 'one query', async (local, { stack }) => {
    const { url } = stack.use(await serveExplorer({ development: [local.peer.host] }, { port: 0 }))
    const path = pathOf(await newestId(local))
    return async () => assert.match(await (await fetch(`${url}/api/channels/main/${path}`)).text(), new RegExp(expected))
  })

export default [
  row('verify', 'the signatures alone', ({ ledger, peer }) => async () => {
    const { verified, blocks } = await verifyFolder(ledger)
    assert.deepEqual([verified, blocks], [true, peer.height('main')])
  }),
  row(
    'scrub',
    'the signatures alone',
    ({ peer }) =>
      () =>
        peer.scrub('main'),
  ),
  row('a receipt', 'three signatures', async (local) => {
    const trust = await receiptTrust((await local.network.channel('main').block(0))!.encode(), { chaincodes: ['plain'] })
    const receipt = await local.gateway.channel('main').receipt(await newestId(local), { endorsingOrganizations: ['Org1MSP'] })
    return async () => assert.ok((await verifyReceipt(receipt, trust)).hasTakenEffect)
  }),
  row('replay a transaction', 'one query', async (local) => {
    const id = await newestId(local)
    return async () => assert.deepEqual((await local.network.channel('main').replay(id)).differences, [])
  }),
  row(
    'a read of the past',
    'one query',
    ({ plain, peer }) =>
      () =>
        answers(1, plain.evaluate('range', 'key1', '1', { asOfBlock: peer.height('main') - 2 })),
  ),
  page('list of transactions', () => 'transactions?limit=10', 'VALID'),
  page('page of a transaction', (id) => `transactions/${id}`, 'VALID'),
  row('back up', 'tar and sha256sum', ({ network, peer }, { project }) => async () => {
    assert.ok((await backUpNode(network.config, peer.name, join(project, 'backup.tar'))).bytes > 0)
    await rm(join(project, 'backup.tar'))
  }),
  row('catch up', 'the signatures alone', (local) => () => addPeer(local)),
  row('rebuild the state', 'reading its blocks', async (local) => {
    const { name } = await addPeer(local)
    return () => rebuildState(local.network.config, name)
  }),
  row('restore', 'tar and sha256sum', async (local, { project }) => {
    const { name } = await addPeer(local)
    const file = join(project, `${name}.tar`)
    await backUpNode(local.network.config, name, file)
    return async () => {
      await rm(join(local.ledger, '../../..', name), { recursive: true })
      await restoreNode(local.network.config, file)
    }
  }),
  row('take a snapshot and join by it', 'reading its blocks', (local) => async () => {
    await local.plain.submit('put', 'key0', 'next')
    await addPeer(local, { snapshot: await local.peer.snapshots('main').create() })
  }),
  row('migrate to Raft and back', 'one query', ({ network, plain }) => async () => {
    await network.channel('main').migrate({ ordering: '@heddle/consensus-raft', orderers: 1 })
    await network.channel('main').migrate({ ordering: '@heddle/consensus-solo', orderers: 1 })
    await answers('key0', plain.submit('put', 'key0', 'migrated'))
  }),
] satisfies Row[]

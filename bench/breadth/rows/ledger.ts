// The upkeep and the inspection of a ledger. The size is its number of transactions.
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { rm } from 'node:fs/promises'
import { join } from 'node:path'
import { serveExplorer } from '@heddle/explorer'
import { backUpNode, rebuildState, receiptTrust, restoreNode, verifyFolder, verifyReceipt } from '@heddle/sdk/admin'
import { signaturesAndHashes } from '../floors.ts'
import { filledNetwork, localNetwork } from '../local-network.ts'
import { answers, type Input, type Row, type Work } from '../row.ts'

type Local = Awaited<ReturnType<typeof filledNetwork>>
type Prepare = (local: Local, input: Input) => Promise<Work> | Work

const TRANSACTION_BYTES = 3_000
const FLOORS = {
  'the signatures alone': (_, { size }) => signaturesAndHashes(2 * size, size * TRANSACTION_BYTES),
  "the store's iterator":
    ({ peer }, { size }) =>
    async () => {
      const iterator = peer.host.channels.get('main')!.state.range('plain', '', '')
      let count = 0
      for (let batch = await iterator.next(256); batch.length > 0; batch = await iterator.next(256)) count += batch.length
      assert.equal(count, size)
    },
  'tar and sha256sum':
    ({ ledger }) =>
    () =>
      execFileSync('sh', ['-c', 'tar -c . 2>/dev/null | sha256sum'], { cwd: ledger }),
  'starting a network': (_, input) => async () => {
    await using stack = new AsyncDisposableStack()
    await localNetwork({ ...input, stack }, { ordering: '@heddle/consensus-raft' })
  },
  'one query':
    ({ plain }) =>
    () =>
      plain.evaluate('get', 'key1'),
} satisfies Record<string, Prepare>

function row(name: string, baseline: keyof typeof FLOORS, prepare: Prepare): Row {
  return {
    name,
    baseline,
    sizes: [400, 4_000],
    isFlat: baseline === 'one query' || name.startsWith('migrate'),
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
}

async function whileStopped({ peer }: Local, work: () => Promise<unknown>): Promise<void> {
  const hash = peer.commitHash('main')
  await peer.stop()
  await work()
  await peer.start()
  assert.equal(peer.commitHash('main'), hash)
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
  row('verify a receipt', 'one query', async (local) => {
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
        answers(
          200,
          plain.evaluate('get', 'key1', { asOfBlock: peer.height('main') - 2 }).then(({ length }) => length),
        ),
  ),
  page('list of transactions', () => 'transactions?limit=10', 'VALID'),
  page('page of a transaction', (id) => `transactions/${id}`, 'VALID'),
  row('back up', 'tar and sha256sum', ({ network, peer }, { project }) => async () => {
    assert.ok((await backUpNode(network.config, peer.name, join(project, 'backup.tar'))).bytes > 0)
    await rm(join(project, 'backup.tar'))
  }),
  row('catch up', 'the signatures alone', (local) => () => addPeer(local)),
  row('join by a snapshot', 'starting a network', async (local) => {
    const snapshot = await local.peer.snapshots('main').create()
    return () => addPeer(local, { snapshot })
  }),
  row('take a snapshot', "the store's iterator", ({ peer, plain }) => async () => {
    await plain.submit('put', 'key0', 'next')
    assert.equal((await peer.snapshots('main').create()).block, peer.height('main') - 1)
  }),
  row(
    'rebuild the state',
    'the signatures alone',
    (local) => () => whileStopped(local, () => rebuildState(local.network.config, local.peer.name)),
  ),
  row('restore and start', 'the signatures alone', async (local, { project, size }) => {
    const file = join(project, `${size}.tar`)
    await backUpNode(local.network.config, local.peer.name, file)
    return () =>
      whileStopped(local, async () => {
        await rm(join(local.ledger, '../..'), { recursive: true })
        await restoreNode(local.network.config, file)
      })
  }),
  row('migrate to another consensus', 'starting a network', ({ network, plain }) => {
    let count = 0
    return async () => {
      await network
        .channel('main')
        .migrate({ ordering: `@heddle/consensus-${count++ % 2 === 0 ? 'raft' : 'kafka'}`, orderers: 1 })
      await answers('key0', plain.submit('put', 'key0', 'migrated'))
    }
  }),
] satisfies Row[]

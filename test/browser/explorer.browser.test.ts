import { createHash } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import raft from '@heddle/consensus-raft'
import { explorer, serveExplorer } from '@heddle/explorer'
import type { HttpServer, TransactionPageView } from '@heddle/rest'
import { createNetwork, defineChaincode, type Network } from '@heddle/sdk'
import { openOfflineLedger } from '@heddle/sdk/inspect'
import type { CallArguments } from '@heddle/sdk/types'
import type { Page } from 'playwright-core'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { root } from '../source-tree.ts'
import { checkLayout, checkPage, checkWidths, openWindow, PHONE, seeText, type WindowOptions } from './browser.fixture.ts'

const SCRIPT = '"><img src=x onerror="globalThis.planted=1"><script>globalThis.planted=1</script>'
const TOKEN = 'a-token-for-the-test'

const OFFER = {
  name: 'offer',
  description: 'Offers a lot to a buyer.',
  parameters: [
    {
      name: 'args',
      schema: {
        type: 'object',
        required: ['id', 'kilos', 'grade'],
        properties: {
          id: { type: 'string', description: 'The number on the bags.' },
          kilos: { type: 'integer' },
          organic: { type: 'boolean' },
          grade: { type: 'string', enum: ['AA', 'AB'] },
          marks: { type: 'array' },
          note: { type: 'string' },
        },
      },
    },
  ],
  'x-transient': [
    { name: 'price', required: true, schema: { type: 'object' } },
    { name: 'salt', required: false, schema: { type: 'string' } },
  ],
}
const HOSTILE = {
  name: 'hostile',
  description: SCRIPT,
  parameters: [
    {
      name: 'args',
      schema: {
        type: 'object',
        required: 7,
        properties: { [SCRIPT]: null, ['W'.repeat(200)]: { enum: [{}, {}, '', null], description: {} } },
      },
    },
  ],
  'x-transient': new Array(500).fill({ name: 'same', schema: 'text' }),
}

const lots = defineChaincode({
  'org.hyperledger.fabric:GetMetadata': () => JSON.stringify({ contracts: { lots: { transactions: [OFFER, HOSTILE] } } }),
  offer: (stub, args = '') => [args, ...['price', 'salt'].map((key) => Buffer.from(stub.getTransient().get(key)!))].join(' '),
  async fill(stub) {
    for (let i = 0; i < 10_000; i++) await stub.putState(stub.createCompositeKey('bag', [`n${i}`]), 'x')
    await stub.putState(stub.createCompositeKey('lot', ['Kenya', 'Nyeri Hill']), 'x')
  },
})

const assets = defineChaincode({
  async create(stub, id = '', color = '', owner = '') {
    await stub.putState(id, JSON.stringify({ id, color, owner, value: 300 }))
    await stub.putState(stub.createCompositeKey('color~id', [color, id]), Uint8Array.of(0))
  },
  async transfer(stub, id = '', owner = '') {
    const asset = JSON.parse(Buffer.from(await stub.getState(id)).toString())
    await stub.putState(id, JSON.stringify({ ...asset, owner }))
    stub.setEvent('transferred', id)
    return asset.owner
  },
  quote: (stub, id = '') => stub.putPrivateData('prices', id, stub.getTransient().get('price')!),
  bid: (stub) => stub.putPrivateData('prices', stub.createCompositeKey('bid', ['asset1', 'Quentin']), '1'),
  async [SCRIPT](stub) {
    await stub.putState(SCRIPT, SCRIPT)
    await stub.putState(
      'javascript:globalThis.planted=1',
      Uint8Array.from({ length: 4_000_000 }, (_, i) => i),
    )
    await stub.putState('nested', `${'['.repeat(15_000)}${']'.repeat(15_000)}`)
    stub.setEvent(SCRIPT, SCRIPT)
    return SCRIPT
  },
})

const link = (page: Page, name: string | RegExp) => page.getByRole('link', { name }).first()
const section = (page: Page, name: string) => page.getByRole('region', { name })

async function search(page: Page, text: string): Promise<void> {
  await page.getByRole('heading', { level: 1 }).click()
  await page.keyboard.press('/')
  await page.keyboard.insertText(text)
  await page.keyboard.press('Enter')
}

describe('the explorer of a development network', () => {
  let network: Network
  let server: HttpServer
  const ids = { winner: '', loser: '', underEndorsed: '', quote: '' }
  const contract = () => network.gateway('Org1').contract('assets')
  const open = (path: string, options?: WindowOptions) => openWindow(`${server.url}/channels/main${path}`, options)

  beforeAll(async () => {
    const collections = [{ name: 'prices', policy: "OR('Org1MSP.member', 'Org2MSP.member')" }]
    const tokens = [{ identity: 'client', sha256: createHash('sha256').update(TOKEN).digest('hex') }]
    network = await createNetwork({
      organizations: [{ name: 'Org1', peers: 2 }, 'Org2', 'Org3'],
      orderers: 3,
      ordering: raft,
      chaincodes: {
        assets: { chaincode: assets, collections, endorsement: "AND('Org1MSP.peer', OR('Org2MSP.peer', 'Org3MSP.peer'))" },
        lots: { chaincode: lots },
      },
      peerServices: {
        open: { ...explorer({ port: 0 }), peers: ['peer0.org2'] },
        guarded: { ...explorer({ port: 0, tokens }), peers: ['peer0.org2'] },
      },
    })
    server = await serveExplorer({ development: network.peers.map(({ host }) => host) }, { port: 0 })
    for (const [i, color] of ['blue', 'red', 'blue'].entries()) await contract().submit('create', `asset${i + 1}`, color, 'Tom')
    const endorse = (name: string, ...args: CallArguments) =>
      contract()
        .newProposal(name, ...args)
        .endorse()
    const endorsed = {
      winner: await endorse('transfer', 'asset1', 'Ada'),
      loser: await endorse('transfer', 'asset1', 'Bob', { avoidConflicts: false }),
      underEndorsed: await endorse('transfer', 'asset2', 'Eve', { endorsingOrganizations: ['Org1MSP'] }),
      quote: await endorse('quote', 'asset1', { transient: { price: '4711.50' } }),
    }
    for (const [name, transaction] of Object.entries(endorsed)) {
      await (await transaction.submit()).getStatus()
      ids[name as keyof typeof ids] = transaction.getTransactionId()
    }
  })
  afterAll(async () => {
    await server.stop()
    await network.stop()
  })

  it('shows the network and follows it live, in a first load under 400 kB', async () => {
    const page = await openWindow(server.url)
    await seeText(page, 'leader')
    await section(page, 'Transactions per second').first().locator('svg').first().waitFor()
    await checkPage(page, 'overview')
    const loaded = await page.evaluate(
      `performance.getEntries().reduce((sum, { name, transferSize = 0 }) => sum + (name.includes('/api/') ? 0 : transferSize), 0)`,
    )
    expect(loaded).toBeGreaterThan(100_000)
    expect(loaded).toBeLessThan(400_000)
    await network.peer('peer1.org1').stop()
    await contract().submit('create', 'asset4', 'green', 'Tom')
    await link(page, `Block ${network.channel('main').height - 1}`).waitFor()
    await page.locator('[data-node="peer1.org1"]').getByText('down').waitFor()
    await seeText(page, 'peer1.org1: no response')
    await checkPage(page, 'overview-finding')
    await network.peer('peer1.org1').start()
  })

  it('follows a conflict to its winner', async () => {
    const page = await open('/conflicts')
    await link(page, 'asset1').waitFor()
    await checkWidths(page, 'conflicts')
    await link(page, /^block \d+, transaction 0/).click()
    await seeText(page, ids.loser)
    await checkWidths(page, 'conflict')
    await section(page, 'Why it failed').getByRole('link', { name: ids.winner }).click()
    await page.getByText('VALID', { exact: true }).waitFor()
    expect(await section(page, 'Writes').locator('del, ins').allTextContents()).toEqual([
      '-   "owner": "Tom",\n',
      '+   "owner": "Ada",\n',
    ])
    await link(page, /^block \d+$/).click()
    await section(page, 'Header').waitFor()
    await checkWidths(page, 'block')
  })

  it('marks the missing endorsements of a policy failure, in the dark scheme too', async () => {
    const page = await open(`/transactions/${ids.underEndorsed}`, { colorScheme: 'dark' })
    await seeText(page, 'missing')
    const leaves = await section(page, 'Why it failed').locator('li:not(:has(li))').allInnerTexts()
    expect(leaves).toEqual(['Org1MSP.peer endorsed', 'Org2MSP.peer missing', 'Org3MSP.peer missing'])
    await checkWidths(page, 'policy-failure-dark')
    await link(page, 'Overview').click()
    await seeText(page, 'leader')
    await checkPage(page, 'overview-dark')
  })

  it('finds a block, a hash, a transaction and a composite key with the keyboard', async () => {
    const page = await open('/blocks')
    await link(page, 'Block 0').waitFor()
    await checkWidths(page, 'blocks')
    const hash = Buffer.from((await network.peer('peer0.org1').block('main', 3))!.hash()).toString('hex')
    for (const [text, path] of [
      ['2', '/blocks/2'],
      [hash, '/blocks/3'],
      [ids.quote, `/transactions/${ids.quote}`],
      ['color~id red', 'asset2%00'],
    ] as const) {
      await search(page, text)
      await page.waitForURL((url) => url.href.endsWith(path))
    }
    await search(page, 'asset')
    await link(page, 'asset3').waitFor()
    await checkWidths(page, 'search')
    await search(page, 'nothing')
    await seeText(page, 'No block, transaction or key matches')
  })

  it('lists and queries the state, and shows the history of a key live', async () => {
    const page = await open('/state')
    await link(page, 'color~id blue › asset3').waitFor()
    await checkWidths(page, 'state')
    await page.getByRole('tab', { name: 'Rich query' }).click()
    await page.getByLabel("Query in CouchDB's syntax").fill('{ "selector": { "owner": "Ada" } }')
    await page.getByRole('button', { name: 'Run' }).click()
    await seeText(page, 'values examined')
    expect(await page.locator('tbody tr').count()).toBe(1)
    await link(page, 'asset1').click()
    await section(page, 'History').getByText('+   "owner": "Ada"').waitFor()
    await contract().submit('transfer', 'asset1', 'Max')
    await section(page, 'History').getByText('+   "owner": "Max"').waitFor()
    await checkWidths(page, 'key')
  })

  it('shows private values to the administrators of members only', async () => {
    const page = await open(`/transactions/${ids.quote}`)
    await seeText(page, '4711.50')
    for (const user of ['Org3/admin', 'Org1/client']) {
      await page.getByLabel('View as').selectOption(user)
      await seeText(page, 'The value is private')
      expect(await page.content()).not.toContain('4711.50')
    }
    await link(page, 'World state').click()
    await seeText(page, 'only administrators of Org1MSP')
  })

  it('calls a contract as the chosen user', async () => {
    const page = await open('/call')
    await page.getByLabel('User', { exact: true }).selectOption('Org2/client')
    await page.getByRole('combobox', { name: 'Function' }).fill('transfer')
    for (const [i, value] of ['asset3', 'Zoe'].entries()) {
      await page.getByRole('button', { name: 'Add an argument' }).click()
      await page.getByLabel(`Argument ${i + 1}`).fill(value)
    }
    await page.getByRole('button', { name: 'Submit' }).click()
    await section(page, 'Outcome').getByText('Tom').waitFor()
    await checkWidths(page, 'call')
    await section(page, 'Outcome').getByRole('link').click()
    await page.getByRole('row', { name: /^Creator Org2MSP/ }).waitFor()
  })

  it('builds the form from the metadata, even if that is hostile', async () => {
    const page = await open('/call?as=Org3/admin')
    expect(await page.getByLabel('User', { exact: true }).inputValue()).toBe('Org3/client')
    await page.getByLabel('Chaincode').selectOption('lots')
    await page.getByRole('combobox', { name: 'Function' }).fill('offer')
    const values = { id: '7', kilos: '9007199254740993', marks: '["a"', price: '{"cents":5}', salt: 'a"b' }
    for (const [name, value] of Object.entries(values)) await page.getByRole('textbox', { name }).fill(value)
    await page.getByLabel('organic').selectOption('false')
    await page.getByLabel('grade').selectOption('AB')
    expect(await page.locator('textarea:invalid').inputValue()).toBe(values.marks)
    await page.getByLabel('marks').fill('["a"]')
    await page.getByRole('button', { name: 'Evaluate' }).click()
    expect(await section(page, 'Outcome').locator('pre').textContent()).toBe(
      '{"id":"7","kilos":9007199254740993,"organic":false,"grade":"AB","marks":["a"]} {"cents":5} "a\\"b"',
    )
    await checkWidths(page, 'call-typed')
    await page.getByRole('combobox', { name: 'Function' }).fill('hostile')
    await page.getByLabel(SCRIPT).focus()
    expect(await page.getByLabel('same').count()).toBe(100)
    await page.setViewportSize(PHONE)
    await checkLayout(page, 'call-hostile-narrow')
  })

  it('shows the policies and collections of a chaincode, and the transaction that defined them', async () => {
    const page = await open('/chaincodes')
    await link(page, 'assets').waitFor()
    await checkWidths(page, 'chaincodes')
    await link(page, 'assets').click()
    await seeText(page, "AND('Org1MSP.peer', OR('Org2MSP.peer', 'Org3MSP.peer'))")
    await section(page, 'Collections').getByText("OR('Org1MSP.member', 'Org2MSP.member')").waitFor()
    await checkWidths(page, 'chaincode')
    await link(page, 'Transactions').click()
    await seeText(page, 'MVCC_READ_CONFLICT')
    await checkWidths(page, 'transactions')
    await page.getByRole('row', { name: 'CommitChaincodeDefinition' }).last().getByRole('link').click()
    for (const name of ['Call', 'Writes']) await section(page, name).getByText('"initRequired": false').waitFor()
    await checkWidths(page, 'lifecycle')
  })

  it('finds a private composite key by its last part, only for the administrators of members', async () => {
    await contract().submit('bid')
    const page = await open('/search?q=Quent')
    await section(page, 'Current value').getByText('asset1 › Quentin').waitFor()
    for (const [user, ...texts] of [
      ['Org3/admin', 'No block, transaction or key matches', 'Private collections that you may not read were not searched'],
      ['Org1/client', 'No block or transaction matches', 'Keys were not searched, because only administrators of Org1MSP'],
    ]) {
      await page.goto(`${server.url}/channels/main/search?q=Quent&as=${user}`)
      for (const text of texts) await seeText(page, text)
    }
  })

  it('lists the keys for which proposals have waited', async () => {
    await contract().submit('create', 'popular', 'green', 'Tom')
    await Promise.all(['Ada', 'Bob', 'Eve'].map((owner) => contract().submit('transfer', 'popular', owner)))
    const page = await open('/conflicts')
    await link(page, 'popular').waitFor()
    await checkWidths(page, 'hot-keys')
  })

  it('continues a search that has reached its limit', async () => {
    await network.gateway('Org1').contract('lots').submit('fill')
    const page = await open('/search?q=Hill+Kenya')
    await seeText(page, 'matches Hill Kenya so far')
    await checkWidths(page, 'search-unfinished')
    await link(page, /Continue the search in lots$/).click()
    await link(page, 'Kenya › Nyeri Hill').waitFor()
    await link(page, 'First page').click()
    await seeText(page, '10000 values examined')
    await checkWidths(page, 'state-parts')
    await link(page, 'Next page').click()
    await link(page, 'Kenya › Nyeri Hill').waitFor()
  })

  it('does not run a planted script, and copes with huge values on a narrow screen', async () => {
    const submitted = await contract().submitAsync(SCRIPT, SCRIPT)
    const { blockNumber } = await submitted.getStatus()
    const page = await open(`/blocks/${blockNumber}`, { viewport: PHONE })
    await link(page, submitted.getTransactionId().slice(0, 9)).click()
    await seeText(page, '3.8 MiB; only the start is shown')
    await checkPage(page, 'hostile-narrow')
    for (const key of [SCRIPT, 'javascript:']) {
      await link(page, key).click()
      await section(page, 'History').getByRole('link').waitFor()
      await page.goBack()
    }
    await page.getByRole('button', { name: 'Menu' }).click()
    await link(page, 'World state').click()
    await link(page, SCRIPT).waitFor()
    await page.getByRole('button', { name: 'Menu' }).click()
    await link(page, 'Overview').click()
    await seeText(page, 'leader')
    await checkPage(page, 'overview-narrow')
    expect(await page.evaluate(`[globalThis.planted, document.querySelectorAll('main img, main script').length]`)).toEqual([
      undefined,
      0,
    ])
  })

  it('is read-only on a peer, asks for a token if it has any, and recovers from a disconnection', async () => {
    const urls = network
      .peer('peer0.org2')
      .status()
      .services.map(({ details }) => details.url as string)
    const viewer = await openWindow(`${urls[0]}/channels/main/transactions/${ids.quote}`, {
      expectedErrors: /ERR_INTERNET_DISCONNECTED/,
    })
    await seeText(viewer, 'The value is private')
    expect((await fetch(`${urls[0]}/api/channels/main/chaincodes/assets/submit/transfer`, { method: 'POST' })).status).toBe(403)
    await viewer.context().setOffline(true)
    await seeText(viewer, 'Disconnected')
    await checkPage(viewer, 'disconnected')
    await viewer.context().setOffline(false)
    await viewer.getByText('Disconnected').waitFor({ state: 'hidden' })

    const page = await openWindow(urls[1]!, { expectedErrors: /status of 401/ })
    for (const token of ['wrong', TOKEN]) {
      await page.getByLabel('Token', { exact: true }).fill(token)
      await page.keyboard.press('Enter')
      if (token === TOKEN) continue
      await seeText(page, 'The token is unknown')
      await checkWidths(page, 'sign-in')
    }
    await seeText(page, /client.* of Org2MSP/)
  })
})

it('opens every transaction of a ledger that Fabric wrote', async () => {
  const folder = join(root, 'packages/core/test/vectors/fabric-bft-ledger')
  await using server = await serveExplorer({ ledger: await openOfflineLedger(folder) }, { port: 0 })
  const page = await openWindow(server.url)
  await link(page, 'Block 62').waitFor()
  await section(page, 'Transactions per block').first().locator('svg').first().waitFor()
  await checkPage(page, 'fabric-overview')
  const visit = async (block: number, tx: number, code: string): Promise<void> => {
    await page.evaluate(`history.pushState(null, '', '/channels/ch1/blocks/${block}/transactions/${tx}')`)
    await page.getByRole('row', { name: `Position block ${block}, transaction ${tx}`, exact: true }).waitFor()
    expect(await page.locator('h1 + .status').textContent()).toBe(code)
  }
  for (const line of readFileSync(join(folder, 'transactions.jsonl'), 'utf8').trim().split('\n')) {
    const { block, tx, code } = JSON.parse(line)
    await visit(block, tx, code)
  }
  await visit(1, 0, 'VALID')
  await section(page, 'Call').getByText('"sequence": 1').waitFor()
  await checkWidths(page, 'fabric-lifecycle')
  await visit(12, 0, 'VALID')
  expect(await section(page, 'Config changes').textContent()).toMatch(/ConsensusType.*\d+ unchanged lines.*\+ .*"state"/s)
  await checkWidths(page, 'fabric-config')

  await link(page, 'Transactions').click()
  await link(page, 'Older').click()
  await link(page, 'Latest').waitFor()
  const { transactions } = (await (
    await fetch(`${server.url}/api/channels/ch1/transactions?limit=26`)
  ).json()) as TransactionPageView
  const { blockNumber, txNumber } = transactions[25]!
  await page.locator(`tbody tr:first-child a[href$="/blocks/${blockNumber}/transactions/${txNumber}"]`).waitFor()
})

// A page must not show something false, outdated or incomplete as if it were right.
import { defineContract } from '@heddle/contract'
import { serveExplorer } from '@heddle/explorer'
import type { HttpServer } from '@heddle/rest'
import { createNetwork, defineChaincode, type Network } from '@heddle/sdk'
import type { Page } from 'playwright-core'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import * as z from 'zod'
import { checkWidths, openWindow, seeText, type WindowOptions } from './browser.fixture.ts'

const Lot = z.object({ id: z.string(), cents: z.int() })
const Invoice = z.object({ no: z.int() })
const shop = defineContract({
  name: 'shop',
  tables: {
    lots: { key: ['id'], value: Lot, indexes: { byPrice: { fields: ['cents'] } } },
    invoices: { key: ['no'], value: Invoice },
  },
  functions: {
    put: { args: Lot, run: (ctx, lot) => ctx.tables.lots.put(lot) },
    remove: { args: z.string(), run: (ctx, id) => ctx.tables.lots.delete({ id }) },
    copyCheap: {
      args: z.int(),
      async run(ctx, no) {
        await ctx.tables.lots.index('byPrice').list({ cents: { gt: -900, lt: -5 } })
        await ctx.tables.invoices.put({ no })
      },
    },
    bill: { args: Invoice, run: (ctx, invoice) => ctx.tables.invoices.put(invoice) },
    bid: {
      args: z.string(),
      run: async (ctx, id) => ctx.tables.lots.put({ id, cents: (await ctx.tables.lots.require({ id })).cents + 1 }),
    },
  },
})
const plain = defineChaincode({
  async put(stub, ...keys) {
    for (const key of keys) await stub.putState(key, key)
  },
  remove: (stub, key = '') => stub.deleteState(key),
  'org.hyperledger.fabric:GetMetadata'() {
    throw new Error('out of\norder')
  },
})

const start = () =>
  createNetwork({ organizations: ['Org1'], chaincodes: { shop: { chaincode: shop }, plain: { chaincode: plain } } })
const serve = ({ peers }: Network, port = 0) => serveExplorer({ development: peers.map(({ host }) => host) }, { port })
const link = (page: Page, name: string | RegExp) => page.getByRole('link', { name }).first()
const section = (page: Page, name: string) => page.getByRole('region', { name })
const lotPage = (id: string) => `/chaincodes/shop/state/value?key=%00lots%00${id}%00`

let network: Network
let server: HttpServer
const client = () => network.gateway('Org1').contract(shop)
const open = (path: string, options?: WindowOptions) => openWindow(`${server.url}/channels/main${path}`, options)

beforeAll(async () => {
  network = await start()
  server = await serve(network)
})
afterAll(async () => {
  await server.stop()
  await network.stop()
})

describe('a history', () => {
  const changes = (page: Page) => section(page, 'History').locator('del, ins').allTextContents()

  it('has older pages, and shows what the oldest change of each has changed', async () => {
    for (let cents = 1; cents <= 12; cents++) await client().submit.put({ id: 'long', cents })
    const page = await open(lotPage('long'))
    await expect.poll(async () => (await changes(page)).slice(-2)).toEqual(['-   "cents": 2,\n', '+   "cents": 3,\n'])
    await link(page, 'Older').click()
    await expect.poll(() => changes(page)).toEqual(['-   "cents": 1,\n', '+   "cents": 2,\n', expect.stringMatching(/^\+ \{/)])
    expect(await page.getByRole('button', { name: 'Older' }).isDisabled()).toBe(true)
  })

  it('does not look like a creation where the peer has joined by a snapshot', async () => {
    await using other = await start()
    const { submit } = other.gateway('Org1').contract(shop)
    await submit.put({ id: 'old', cents: 1 })
    const snapshot = await other.peer('peer0.org1').snapshots('main').create()
    await other.organization('Org1').addPeer('peer1.org1', { snapshot })
    await submit.bid('old')
    await using joined = await serveExplorer({ peer: other.peer('peer1.org1').host }, { port: 0 })
    const page = await openWindow(`${joined.url}/channels/main${lotPage('old')}`)
    const lacks = `This peer lacks the blocks before ${snapshot.block + 1}`
    await section(page, 'History').getByText('"cents": 2').waitFor()
    await seeText(page, `${lacks}, so earlier changes may be missing`)
    expect(await changes(page)).toEqual([])
    await checkWidths(page, 'key-snapshot')
    for (const path of ['/blocks', '/transactions', '/search?q=nothing']) {
      await page.goto(`${joined.url}/channels/main${path}`)
      await seeText(page, lacks)
    }
  })
})

it('blames a conflict on the record and not on its index entry', async () => {
  await client().submit.put({ id: 'hot', cents: 1 })
  for (let i = 0; i < 3; i++) {
    const loser = await client().newProposal.bid('hot', { avoidConflicts: false }).endorse()
    await client().submit.bid('hot')
    await (await loser.submit()).getStatus()
  }
  const page = await open('/conflicts')
  await page.getByRole('row', { name: /shop lots hot .*3 block/ }).waitFor()
  await link(page, /^block \d+/).click()
  await section(page, 'Why it failed').getByRole('link', { name: 'lots hot' }).waitFor()
})

it('shows the values of the index range behind a phantom conflict', async () => {
  await client().submit.put({ id: 'cheap', cents: -1000 })
  const loser = await client().newProposal.copyCheap(77, { avoidConflicts: false }).endorse()
  await client().submit.put({ id: 'phantom', cents: -10 })
  const { transactionId } = await (await loser.submit()).getStatus()
  const page = await open(`/transactions/${transactionId}`)
  await section(page, 'Why it failed').getByText('an index of lots, after -900, before -5').waitFor()
  await checkWidths(page, 'phantom')
  await section(page, 'Why it failed').getByRole('link', { name: 'lots phantom' }).waitFor()
  await (await open('/conflicts')).getByRole('row', { name: /shop lots phantom .*1 block/ }).waitFor()
})

it('says on the pages of tables and calls that a chaincode does not run', async () => {
  const module = `${import.meta.dirname}/exiting.fixture.ts`
  await using other = await createNetwork({
    organizations: ['Org1'],
    chaincodes: { shop: { module } },
    chaincodeRuntime: 'worker',
    log: { level: 'silent' },
  })
  await using explorer = await serve(other)
  for (const path of ['chaincodes/shop/tables', 'call'])
    await seeText(
      await openWindow(`${explorer.url}/channels/main/${path}`, { expectedErrors: /502|ERR_CONNECTION/ }),
      /EVALUATE_/,
    )
  expect((await fetch(`${explorer.url}/api/channels/main/chaincodes/shop/functions`)).ok).toBe(false)
  expect((await fetch(`${explorer.url}/api/openapi.json`)).ok).toBe(true)
})

it('keeps showing an error while it asks again', async () => {
  const page = await open('', { expectedErrors: /503/ })
  const again = Promise.withResolvers<void>()
  await page.route('**/metadata', () => again.resolve())
  await page.route('**/metadata', (route) => route.fulfill({ status: 503, json: { detail: 'too slow' } }), { times: 1 })
  await link(page, 'Call a contract').click()
  await again.promise
  await seeText(page, 'too slow')
})

describe('the search', () => {
  it('finds an integer key, and the short forms of a transaction ID and a block hash', async () => {
    const submitted = await client().submitAsync.bill({ no: 1001 })
    const { blockNumber, transactionId } = await submitted.getStatus()
    const hash = Buffer.from((await network.channel('main').block(blockNumber))!.hash()).toString('hex')
    const page = await open('')
    for (const [q, path] of [
      ['invoices 1001', '1001%00'],
      [`${transactionId.slice(0, 9)}…`, `/transactions/${transactionId}`],
      [hash.slice(0, 16).toUpperCase(), `/blocks/${blockNumber}`],
    ] as const) {
      await page.goto(`${server.url}/channels/main/search?q=${encodeURIComponent(q)}`)
      await page.waitForURL((url) => url.href.endsWith(path))
    }
  })

  it('finds a deleted record, but does not call one deleted that was created again', async () => {
    for (const id of ['gone', 'gone-and-back']) {
      await client().submit.put({ id, cents: 1 })
      await client().submit.remove(id)
    }
    await client().submit.put({ id: 'gone-and-back', cents: 2 })
    for (const q of ['gone', 'lots gone']) {
      const page = await open(`/search?q=${q}`, { expectedErrors: /status of 404/ })
      await expect.poll(() => page.locator('tbody td:first-child').allTextContents()).toEqual(['key', 'deleted key'])
      await page.getByRole('link', { name: 'lots gone', exact: true }).click()
      await seeText(page, 'The key was deleted')
    }
  })

  it('offers the keys that it has cut off', async () => {
    const keys = Array.from({ length: 12 }, (_, i) => `crate${10 + i}`)
    await network
      .gateway('Org1')
      .contract('plain')
      .submit('put', ...keys)
    const page = await open('/search?q=crate')
    await link(page, 'crate19').waitFor()
    await checkWidths(page, 'search-cut')
    await link(page, 'for keys with this start').click()
    await expect.poll(() => page.locator('tbody td:first-child a').allTextContents()).toEqual(['crate20', 'crate21'])
  })

  it('continues in older blocks, and finds a whole deleted key without that', async () => {
    await using other = await createNetwork({ organizations: ['Org1'], chaincodes: { plain: { chaincode: plain } } })
    const contract = other.gateway('Org1').contract('plain')
    await contract.submit('put', 'ancient')
    await contract.submit('remove', 'ancient')
    for (let i = 0; i < 500; i++) await contract.submit('put', 'filler')
    await using long = await serve(other)
    const page = await openWindow(`${long.url}/channels/main/search?q=ancient`)
    await link(page, 'ancient').waitFor()
    await page.goto(`${long.url}/channels/main/search?q=anc`)
    await seeText(page, 'matches anc so far')
    await link(page, 'Continue in the blocks before').click()
    await link(page, 'ancient').waitFor()
    await checkWidths(page, 'search-older')
  })
})

it('shows no other rows for an unknown chaincode, table or index, and says why a chaincode has no tables', async () => {
  await client().submit.put({ id: 'some', cents: 1 })
  const page = await open('')
  for (const [path, text] of [
    ['shop/tables?table=lot', 'This chaincode has no table lot.'],
    ['shop/tables?table=lots&index=byCents&is0=7', 'This table has no index byCents.'],
    ['shops/state', 'This channel has no chaincode shops.'],
    ['plain/tables', /did not describe its tables.*out of order/],
  ] as const) {
    await page.goto(`${server.url}/channels/main/chaincodes/${path}`)
    await seeText(page, text)
    expect(await page.locator('tbody tr').count()).toBe(0)
  }
  await checkWidths(page, 'tables-failing')
})

describe('the overview', () => {
  const card = (page: Page, state: string) => page.locator('[data-node="peer0.org1"]').getByText(state)

  it('does not show a peer that hangs as in sync', async () => {
    const page = await open('')
    await card(page, 'in sync').waitFor()
    await page.route('**/api/**', () => {})
    await card(page, 'unknown').waitFor()
    await seeText(page, 'Disconnected')
    await checkWidths(page, 'overview-hung')
    await page.unrouteAll({ behavior: 'ignoreErrors' })
    await card(page, 'in sync').waitFor()
  })

  it('does not show a peer that has stopped as in sync', async () => {
    const page = await open('', { expectedErrors: /status of (404|503)/ })
    await card(page, 'in sync').waitFor()
    await network.peer('peer0.org1').stop()
    await seeText(page, 'The channel is not available')
    await page.getByText('in sync').first().waitFor({ state: 'hidden' })
    await checkWidths(page, 'overview-stopped')
    await network.peer('peer0.org1').start()
    await card(page, 'in sync').waitFor()
  })
})

it('forgets the transactions of a development network that has restarted', async () => {
  let page: Page | undefined
  let port = 0
  for (const key of ['erased', 'current']) {
    await using restarted = await start()
    await restarted.gateway('Org1').contract('plain').submit('put', key)
    await using served = await serve(restarted, port)
    port = Number(new URL(served.url).port)
    const newest = `${served.url}/channels/main/blocks/${restarted.channel('main').height - 1}/transactions/0`
    page ??= await openWindow(newest, { expectedErrors: /ERR_CONNECTION|ERR_EMPTY_RESPONSE|status of 503/ })
    await section(page, 'Writes').getByRole('link', { name: key }).waitFor()
  }
})

describe('the call form', () => {
  const cents = async (id: string) => {
    const response = await fetch(`${server.url}/api/channels/main${lotPage(id)}`)
    return JSON.parse(((await response.json()) as { value: { text: string } }).value.text).cents
  }

  async function bidding(id: string, options?: WindowOptions): Promise<Page> {
    await client().submit.put({ id, cents: 0 })
    const page = await open('/call', options)
    await page.getByLabel('Chaincode').selectOption('shop')
    await page.getByRole('combobox', { name: 'Function' }).fill('bid')
    await page.getByRole('textbox', { name: 'args' }).fill(id)
    return page
  }

  it('says that Enter has saved nothing', async () => {
    const page = await bidding('tried')
    await page.keyboard.press('Enter')
    await seeText(page, 'nothing was saved')
    expect(await cents('tried')).toBe(0)
  })

  it('submits once for a double click, also if the answer comes between the clicks', async () => {
    const page = await bidding('once')
    const submissions: string[] = []
    page.on('request', (request) => request.url().includes('/submit/') && submissions.push(request.url()))
    await page.getByRole('button', { name: 'Submit' }).click()
    await section(page, 'Outcome').getByText('VALID').waitFor()
    await page.mouse.down({ clickCount: 2 })
    await page.mouse.up({ clickCount: 2 })
    await page.getByRole('button', { name: 'Evaluate' }).click()
    await seeText(page, 'nothing was saved')
    expect([submissions.length, await cents('once')]).toEqual([1, 1])
  })

  it('shows a lost response as an unknown outcome, and finds out without a second commit', async () => {
    const page = await bidding('lost', { expectedErrors: /ERR_FAILED/ })
    await page.route('**/submit/*', (route) => route.fetch().then(() => route.abort()), { times: 1 })
    await page.getByRole('button', { name: 'Submit' }).click()
    await seeText(page, 'The outcome is unknown')
    await page.getByRole('button', { name: 'Evaluate' }).click()
    await seeText(page, 'nothing was saved')
    await checkWidths(page, 'call-unknown')
    await page.getByRole('button', { name: 'Send it again' }).click()
    await section(page, 'Outcome').getByText('VALID').waitFor()
    expect(await cents('lost')).toBe(1)
  })
})

describe('a page', () => {
  it('says that five digits are too few for an ID', async () => {
    await seeText(await open('/search?q=645ed'), 'only from six digits on')
  })

  it('counts transactions only since the server has started', async () => {
    await using explorer = await serve(network)
    await seeText(await openWindow(explorer.url), /^0 in the last (second|\d\d? seconds)$/)
  })

  it('names the record of an index entry, an unknown chaincode and an unknown user', async () => {
    const { transactionId } = await (await client().submitAsync.put({ id: 'größe', cents: 1 })).getStatus()
    await seeText(await open(`/transactions/${transactionId}`), 'an index entry of lots › größe, for 1')
    const expectedErrors = /40[14]/
    await seeText(await open('/chaincodes/nope/state/value?key=x', { expectedErrors }), 'has no chaincode of this name')
    const page = await open('?as=Nobody/x', { expectedErrors })
    await seeText(page, 'has no user Nobody/x')
    await checkWidths(page, 'unknown-user')
    await page.getByRole('button', { name: 'Continue as the administrator' }).click()
    await seeText(page, 'Latest blocks')
  })
})

describe('a timeline', () => {
  it('shows a refused transaction, which a search finds', async () => {
    const proposal = client().newProposal.bid('absent')
    await expect(proposal.endorse()).rejects.toThrow('NotFound')
    const page = await open(`/search?q=${proposal.getTransactionId()}`, { expectedErrors: /404/ })
    await section(page, 'Timeline').getByText('REFUSED').first().waitFor()
    await checkWidths(page, 'timeline-refused')
  })

  it('shows the steps on each node, names a node that does not answer, and says when the steps are forgotten', async () => {
    await using own = await createNetwork({ organizations: ['Org1', 'Org2'], chaincodes: { shop: { chaincode: shop } } })
    await using explorer = await serve(own)
    const contract = own.gateway('Org1').contract(shop)
    await contract.submit.bill({ no: 1 })
    const { transactionId } = await (await contract.submitAsync.bill({ no: 2 })).getStatus()
    await own.channel('main').synchronize()
    const page = await openWindow(`${explorer.url}/channels/main/transactions/${transactionId}`)
    await section(page, 'Timeline').getByText('call endorser peer0.org2').waitFor()
    await section(page, 'Timeline').getByRole('cell', { name: 'orderer0.orderer', exact: true }).waitFor()
    await checkWidths(page, 'timeline')
    for (const node of [...own.peers, ...own.orderers]) await node.stop()
    await own.peer('peer0.org1').start()
    await page.reload()
    await seeText(page, 'The transaction is too old')
    await seeText(page, /No answer from .*peer0.org2/)
  })
})

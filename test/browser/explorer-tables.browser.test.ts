import { serveExplorer } from '@heddle/explorer'
import type { HttpServer } from '@heddle/rest'
import { createNetwork, defineChaincode, type Network } from '@heddle/sdk'
import type { Page } from 'playwright-core'
import { afterAll, beforeAll, expect, it } from 'vitest'
import bank from '../../packages/contract/test/bank.fixture.ts'
import { auction } from './auction.fixture.ts'
import { checkLayout, checkWidths, openWindow, PHONE, seeText, type WindowOptions } from './browser.fixture.ts'

const LOTS = Array.from({ length: 60 }, (_, id) => ({
  id,
  title: `Lot of coffee ${id}`,
  status: id % 10 === 9 ? ('sold' as const) : ('open' as const),
  price: id * 2.5 - 10,
  ...(id % 4 === 0 && { featured: true, origin: { country: 'Kenya', farm: 'Nyeri Hill' } }),
}))

const reference = (name: string) => ({ $ref: `#/components/schemas/${name}` })
const NAMES = Array.from({ length: 100 }, (_, i) => `field${i}`)
const HOSTILE = {
  components: {
    schemas: {
      Loop: reference('Loop'),
      Union: { anyOf: [reference('Union')] },
      Bomb: { type: 'object', required: NAMES, properties: Object.fromEntries(NAMES.map((name) => [name, reference('Bomb')])) },
    },
  },
  contracts: {
    hostile: {
      'x-encoding': 'json',
      transactions: [{ name: 'all', parameters: ['Loop', 'Union', 'Bomb'].map((name) => ({ name, schema: reference(name) })) }],
      'x-tables': [
        null,
        { name: {}, key: [] },
        { name: 'keyless', key: 7 },
        {
          name: 'rows',
          key: ['W'.repeat(200)],
          schema: reference('Bomb'),
          indexes: { bad: { fields: 1 }, good: { fields: ['a'] } },
        },
      ],
    },
  },
}

const hostile = defineChaincode({
  'org.hyperledger.fabric:GetMetadata': () => JSON.stringify(HOSTILE),
  async fill(stub) {
    const values = ['null', '{', `{"a":${'['.repeat(50_000)}${']'.repeat(50_000)}}`, '{"$version":9,"__proto__":1}']
    for (const [i, value] of values.entries()) await stub.putState(stub.createCompositeKey('rows', [`row${i}`]), value)
    await stub.putState('heddle/catalog/rows', '{"indexes":{"(a asc) of version 1":{"id":1,"isComplete":true}}}')
    for (const [i, entry] of [
      'null',
      '{"heddleRecord":[{}]}',
      '{"heddleRecord":["gone"]}',
      '{"heddleRecord":["row3"]}',
    ].entries())
      await stub.putState(`heddle/index/rows/1/${i}`, entry)
  },
})

const collections = [{ name: 'sealed', policy: "OR('SellerMSP.member')" }]
const endorsement = "OR('SellerMSP.peer')"
let network: Network
let server: HttpServer
const client = () => network.gateway('org1').contract(auction())
const open = (path: string, options?: WindowOptions) => openWindow(`${server.url}/channels/main${path}`, options)
const click = (page: Page, name: string) => page.getByRole('link', { name, exact: true }).click()
const seeRows = (page: Page, ids: readonly unknown[]) =>
  expect.poll(() => page.locator('tbody td:first-child a').allTextContents(), { timeout: 60_000 }).toEqual(ids.map(String))

beforeAll(async () => {
  network = await createNetwork({
    // As under `heddle dev`, the name of an organization says nothing about its MSP ID.
    organizations: [
      { name: 'org1', mspId: 'SellerMSP' },
      { name: 'org2', mspId: 'BuyerMSP' },
    ],
    chaincodes: {
      auction: { chaincode: auction(), collections, endorsement },
      hostile: { chaincode: hostile },
      bank: { chaincode: bank },
    },
  })
  server = await serveExplorer({ development: network.peers.map(({ host }) => host) }, { port: 0 })
  await client().submit.list(LOTS)
  await client().submit.bid({ lot: 3 }, { transient: { cents: 471_150 } })
})
afterAll(async () => {
  await server.stop()
  await network.stop()
})

it('shows a table with the columns of its schema, and filters and pages it by an index', async () => {
  const page = await open('/tables')
  await seeRows(page, [...Array(25).keys()])
  expect(await page.locator('th').allTextContents()).toEqual(['id', 'title', 'status', 'price', 'featured', 'origin'])
  await checkWidths(page, 'table')

  await page.getByLabel('Index').selectOption('byPrice')
  await page.getByLabel('status is').selectOption('open')
  await page.getByLabel('price at least').fill('-5')
  await page.getByLabel('price at most').fill('135')
  await page.getByRole('button', { name: 'Filter' }).click()
  const ids = LOTS.filter(({ status, price }) => status === 'open' && price >= -5 && price <= 135)
    .map(({ id }) => id)
    .reverse()
  for (const [step, start] of [
    ['Next', 0],
    ['Next', 25],
    ['Previous', 50],
    ['Previous', 25],
    ['Next', 0],
  ] as const) {
    await seeRows(page, ids.slice(start, start + 25))
    if (start === 50) await checkWidths(page, 'table-filtered')
    await click(page, step)
  }
  await page.reload()
  await seeRows(page, ids.slice(25, 50))
  expect(await page.getByLabel('price at least').inputValue()).toBe('-5')

  await page.getByLabel('Index').selectOption('byTitle')
  await page.getByLabel('title is').fill('Lot of coffee 4')
  await page.keyboard.press('Enter')
  await seeRows(page, [4])
  await click(page, '4')
  await page.getByRole('region', { name: 'History' }).getByText('"farm": "Nyeri Hill"').waitFor()
})

it("shows a private table only to its members' administrators, and a public one only to administrators", async () => {
  const page = await open('/chaincodes/auction/tables?table=bids', { expectedErrors: /status of 403/, colorScheme: 'dark' })
  await seeText(page, '471150')
  await checkWidths(page, 'table-private-dark')
  await page.getByLabel('View as').selectOption('org2/admin')
  await seeText(page, 'BuyerMSP is not a member of the collection sealed')
  await checkWidths(page, 'table-refused-dark')
  for (const [user, name, collection] of [
    ['org2/admin', 'bids', 'sealed'],
    ['org1/client', 'bids', 'sealed'],
    ['org1/client', 'lots'],
  ]) {
    const response = await fetch(`${server.url}/api/channels/main/chaincodes/auction/tables/rows`, {
      method: 'POST',
      headers: { 'content-type': 'application/json', 'heddle-user': user! },
      body: JSON.stringify({ table: { name, version: 1 }, collection, equal: [], bounds: {} }),
    })
    expect(response.status).toBe(403)
  }
  const asChaincode = await fetch(`${server.url}/api/channels/main/chaincodes/auction$$psealed/tables/rows`, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify({ table: { name: 'bids', version: 1 }, equal: [], bounds: {} }),
  })
  expect(asChaincode.status).toBe(400)
})

it("explains the library's keys in the raw state", async () => {
  const page = await open('/state')
  await seeText(page, 'an addition to a counter')
  await checkWidths(page, 'state-counter')
  await page.getByLabel('Text').fill('heddle/')
  await page.keyboard.press('Enter')
  await seeText(page, 'an index entry')
  await checkWidths(page, 'state-index')
})

it('has fields for nested arguments', async () => {
  const page = await open('/call')
  await page.getByRole('combobox', { name: 'Function' }).fill('preview')
  const group = (name: string) => page.getByRole('group', { name, exact: true })
  await group('seller').getByLabel('name').fill('Ann "A"')
  for (const id of [1, 2, 3]) {
    await group('lots').getByRole('button', { name: 'Add an item' }).click()
    for (const name of ['id', 'title', 'price']) await group(`lots ${id}`).getByRole('textbox', { name }).fill(`${id}`)
    await group(`lots ${id}`).getByLabel('status').selectOption('sold')
  }
  await page.getByRole('button', { name: 'Remove lots 2' }).click()
  await group('lots 2').getByLabel('origin').selectOption('Enter a value')
  await page.getByLabel('country').fill('Peru')
  await page.getByLabel('category').selectOption('Enter a value')
  await group('category').getByLabel('name').fill('Coffee')
  await page.getByLabel('parent').selectOption('Enter a value')
  await group('parent').getByLabel('name').fill('Food')
  await page.getByLabel('delivery').selectOption('ship')
  await group('delivery').getByLabel('port').fill('Callao')
  await page.getByLabel('labels').fill('{"a":"b"}')
  await page.getByLabel('cents').fill('5')
  await page.getByLabel('isFirm').selectOption('false')
  await page.getByRole('button', { name: 'Evaluate' }).click()
  expect(JSON.parse((await page.getByRole('region', { name: 'Outcome' }).locator('pre').textContent())!)).toEqual({
    seller: { name: 'Ann "A"', phone: null },
    lots: [
      { id: 1, title: '1', price: 1, status: 'sold' },
      { id: 3, title: '3', price: 3, status: 'sold', origin: { country: 'Peru' } },
    ],
    category: { name: 'Coffee', parent: { name: 'Food' } },
    delivery: { by: 'ship', port: 'Callao' },
    labels: { a: 'b' },
    reserve: { cents: 5, isFirm: false },
  })
  await checkWidths(page, 'call-nested')
})

it('lists users under the MSP ID of their organization, including those who enroll later', async () => {
  for (const organization of ['org1', 'org2']) await network.organization(organization).enroll('ann')
  const page = await open('/call?as=Buyer/ann')
  for (const label of ['View as', 'User']) {
    const list = page.getByLabel(label, { exact: true })
    expect(await list.locator('option:checked').textContent()).toBe('BuyerMSP/ann')
    expect(await list.locator('optgroup[label=SellerMSP] option').allTextContents()).toEqual(
      ['admin', 'client', 'ann'].map((name) => `SellerMSP/${name}`),
    )
  }
  await page.getByRole('combobox', { name: 'Function' }).fill('list')
  await page.getByRole('button', { name: 'Add an item' }).waitFor()
  await page.getByRole('button', { name: 'Submit' }).click()
  await page.getByRole('region', { name: 'Outcome' }).getByRole('link').click()
  await page.getByRole('row', { name: /^Creator BuyerMSP ann/ }).waitFor()
})

it('copes with hostile tables, rows, index entries and schemas', async () => {
  await network.gateway('org1').contract('hostile').submit('fill')
  const page = await open('/chaincodes/hostile/tables', { viewport: PHONE })
  await seeRows(page, ['row0', 'row1', 'row2', 'row3'])
  expect(await page.getByText('not a record').count()).toBe(3)
  await seeText(page, 'unknown to the contract')
  await checkLayout(page, 'table-hostile-narrow')
  await page.getByLabel('Index').selectOption('good')
  await seeRows(page, ['row3'])
  await page.goto(`${server.url}/channels/main/call`)
  await page.getByLabel('Chaincode').selectOption('hostile')
  await page.getByRole('combobox', { name: 'Function' }).fill('all')
  await page.getByRole('group', { name: 'Bomb' }).waitFor()
  expect(await page.locator('textarea').count()).toBeLessThan(700)
})

it('marks rows of an older version, and refuses an index until it is filled', async () => {
  const upgraded = auction([(lot) => ({ ...lot, featured: false })])
  await network.channel('main').deploy('auction', { chaincode: upgraded, version: '2', collections, endorsement })
  await client().submit.list([{ ...LOTS[1]!, price: 1000 }])
  const page = await open('/chaincodes/auction/tables?index=byPrice&is0="open"&min=135')
  await seeText(page, 'This index is not filled yet')
  await checkWidths(page, 'table-unfilled')
  await client().fillIndexes()
  await seeRows(page, [1, 58])
  expect(await page.locator('td:nth-child(2)').allTextContents()).toEqual(['2', '1, not upgraded'])
  await checkWidths(page, 'table-versions')
})

it('takes and shows the digits of a bigint, in a form, a table, a filter and the search', async () => {
  const big = 2n ** 80n
  await network
    .gateway('org1')
    .contract(bank)
    .submit.open([-big, 7n, big].map((id) => ({ id, balance: id })))
  const page = await open('/call', { expectedErrors: /status of 400/ })
  await page.getByLabel('Chaincode').selectOption('bank')
  await page.getByRole('combobox', { name: 'Function' }).fill('open')
  await page.getByRole('button', { name: 'Add an item' }).click()
  await page.getByRole('textbox', { name: 'id' }).fill(`${big + 1n}`)
  await page.getByRole('textbox', { name: 'balance' }).fill('1.5')
  expect(await page.locator('fieldset input:invalid').inputValue()).toBe('1.5')
  await page.getByRole('textbox', { name: 'balance' }).fill(`${big + 1n}`)
  await page.getByRole('button', { name: 'Submit' }).click()
  await page.getByRole('region', { name: 'Outcome' }).getByText('VALID').waitFor()
  await checkWidths(page, 'call-bigint')

  await page.goto(`${server.url}/channels/main/chaincodes/bank/tables`)
  await seeRows(page, [-big, 7n, big, big + 1n])
  await page.getByLabel('Index').selectOption('richest')
  await page.getByLabel('balance at least').fill('-1')
  await page.getByLabel('balance at most').fill(`${big}`)
  await page.getByRole('button', { name: 'Filter' }).click()
  await seeRows(page, [big, 7n])
  await checkWidths(page, 'table-bigint')

  await page.goto(`${server.url}/channels/main/search?q=accounts+${-big}`)
  await page.getByRole('region', { name: 'History' }).getByText(`"balance": "${-big}"`).waitFor()
  await checkWidths(page, 'key-bigint')

  await page.goto(`${server.url}/channels/main/chaincodes/auction/tables?index=byPrice&is0="open"&min=2.50000000000000000001`)
  await seeText(page, 'enter fewer digits')
})

import { createHash } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import raft from '@heddle/consensus-raft'
import { type CallArguments, createNetwork, defineChaincode, type Network } from '@heddle/core'
import { openOfflineLedger } from '@heddle/core/inspect'
import { explorer, serveExplorer } from '@heddle/explorer'
import type { HttpServer } from '@heddle/rest'
import type { Page } from 'playwright-core'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { root } from '../source-tree.ts'
import { checkPage, openWindow, seeText, type WindowOptions } from './browser.fixture.ts'

const SCRIPT = '"><img src=x onerror="globalThis.planted=1"><script>globalThis.planted=1</script>'
const TOKEN = 'a-token-for-the-test'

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
      loser: await endorse('transfer', 'asset1', 'Bob'),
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
    await checkPage(page, 'conflicts')
    await link(page, /^block \d+, transaction 0/).click()
    await seeText(page, ids.loser)
    await checkPage(page, 'conflict')
    await section(page, 'Why it failed').getByRole('link', { name: ids.winner }).click()
    await page.getByText('VALID', { exact: true }).waitFor()
    expect(await section(page, 'Writes').locator('del, ins').allTextContents()).toEqual([
      '-   "owner": "Tom",\n',
      '+   "owner": "Ada",\n',
    ])
    await link(page, /^block \d+$/).click()
    await section(page, 'Header').waitFor()
    await checkPage(page, 'block')
  })

  it('marks the missing endorsements of a policy failure, in the dark scheme too', async () => {
    const page = await open(`/transactions/${ids.underEndorsed}`, { colorScheme: 'dark' })
    await seeText(page, 'missing')
    const leaves = await section(page, 'Why it failed').locator('li:not(:has(li))').allInnerTexts()
    expect(leaves).toEqual(['Org1MSP.peer endorsed', 'Org2MSP.peer missing', 'Org3MSP.peer missing'])
    await checkPage(page, 'policy-failure-dark')
    await link(page, 'Overview').click()
    await seeText(page, 'leader')
    await checkPage(page, 'overview-dark')
  })

  it('finds a block, a hash, a transaction and a composite key with the keyboard', async () => {
    const page = await open('/blocks')
    await link(page, 'Block 0').waitFor()
    await checkPage(page, 'blocks')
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
    await checkPage(page, 'search')
    await search(page, 'nothing')
    await seeText(page, 'No block, transaction or key matches')
  })

  it('lists and queries the state, and shows the history of a key live', async () => {
    const page = await open('/state')
    await link(page, 'color~id blue › asset3').waitFor()
    await checkPage(page, 'state')
    await page.getByRole('tab', { name: 'Rich query' }).click()
    await page.getByLabel("Query in CouchDB's syntax").fill('{ "selector": { "owner": "Ada" } }')
    await page.getByRole('button', { name: 'Run' }).click()
    await seeText(page, 'values examined')
    expect(await page.locator('tbody tr').count()).toBe(1)
    await link(page, 'asset1').click()
    await section(page, 'History').getByText('+   "owner": "Ada"').waitFor()
    await contract().submit('transfer', 'asset1', 'Max')
    await section(page, 'History').getByText('+   "owner": "Max"').waitFor()
    await checkPage(page, 'key')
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
    await checkPage(page, 'call')
    await section(page, 'Outcome').getByRole('link').click()
    await page.getByRole('row', { name: /^Creator Org2MSP/ }).waitFor()
  })

  it('does not run a planted script, and copes with huge values on a narrow screen', async () => {
    const submitted = await contract().submitAsync(SCRIPT, SCRIPT)
    const { blockNumber } = await submitted.getStatus()
    const page = await open(`/blocks/${blockNumber}`, { viewport: { width: 390, height: 800 } })
    await link(page, submitted.getTransactionId().slice(0, 12)).click()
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
      await checkPage(page, 'sign-in')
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
  await checkPage(page, 'fabric-lifecycle')
  await visit(12, 0, 'VALID')
  expect(await section(page, 'Config changes').textContent()).toMatch(/ConsensusType.*\d+ unchanged lines.*\+ .*"state"/s)
  await checkPage(page, 'fabric-config')
})

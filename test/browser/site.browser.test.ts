// Builds and serves the site as a reader would. The build also checks every link, and the docstrings of the public API.
import { spawn, spawnSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Page } from 'playwright-core'
import { beforeAll, describe, expect, it } from 'vitest'
import { isPage, routeOf } from '../../docs/tooling/routes.ts'
import { filesBelow, root } from '../source-tree.ts'
import { checkLayout, openWindow, PHONE } from './browser.fixture.ts'

let site: string

beforeAll(async () => {
  // GitHub Pages hosts a project below a path, where more can go wrong than at the root.
  const args = ['scripts/run.mjs', 'docs', '--serve', '--port=0', '--base=/heddle/']
  const server = spawn(process.execPath, args, { cwd: root, env: { ...process.env, NODE_ENV: 'production' } })
  site = await new Promise((resolve, reject) => {
    let output = ''
    server.on('close', () => reject(new Error(output)))
    for (const stream of [server.stdout, server.stderr])
      stream.on('data', (data) => {
        output += data
        const url = /Serving the site at (\S+) /.exec(output)?.[1]
        if (url !== undefined) resolve(url)
      })
  })
  return () => void server.kill()
}, 900_000)

const pages = filesBelow('.')
  .filter(isPage)
  .map((path) => ({ url: routeOf(path).replace(/md$/, 'html'), text: readFileSync(join(root, path), 'utf8') }))

/** Opens a page, and waits until its buttons work. */
async function open(path: string, options?: Parameters<typeof openWindow>[1]): Promise<Page> {
  const page = await openWindow(site + path, options)
  await page.waitForFunction(`document.querySelector('#app').__vue_app__ !== undefined`)
  return page
}

const seeTitle = (page: Page, name: string) => page.getByRole('heading', { level: 1, name }).waitFor()

describe.each([{ width: 1280, height: 800 }, PHONE])('at $width px', (viewport) => {
  const isPhone = viewport === PHONE

  it('leads from the home page through the sidebar to the next page', async () => {
    const page = await open('', { viewport })
    await checkLayout(page, `site-home-${viewport.width}`)
    await page.locator('.home-actions').getByRole('link', { name: 'Get started' }).click()
    await seeTitle(page, 'Getting started')
    if (isPhone) await page.getByRole('button', { name: 'Menu' }).click()
    await page.locator('.VPSidebar').getByText('Develop applications').click()
    await page.locator('.VPSidebar a[href$="guides/write-a-contract.html"]').click()
    await seeTitle(page, 'Write a contract')
    await page.locator('figcaption', { hasText: 'custody.ts' }).first().waitFor()
    await checkLayout(page, `site-guide-${viewport.width}`)
    const next = await page.locator('.next .title').innerText()
    await page.getByText('Next page', { exact: true }).click()
    await seeTitle(page, next)
  })

  it('finds terms, error codes, commands, configuration keys and exports', async () => {
    const page = await open('', { viewport })
    for (const [query, target] of Object.entries({
      MSP: 'glossary.html#msp',
      'endorsement policy': 'glossary.html#endorsement-policy',
      EVENTS_WRONG_LEDGER: 'errors.html#eventserror-EVENTS_WRONG_LEDGER',
      'heddle tx replay': 'reference/cli.html#heddle-tx-replay',
      holdLease: 'reference/configuration.html#limits-limits-holdLease',
      LedgerInspector: 'api/sdk/inspect.html#ledgerinspector',
    })) {
      await page.getByRole('button', { name: 'Search' }).click()
      await page.getByRole('searchbox').fill(query)
      const first = page.locator('a.result').first()
      await expect.poll(() => first.getAttribute('href')).toBe(`/heddle/${target}`)
      await first.click()
      await page.locator(`#${target.split('#')[1]}`).waitFor()
      expect(await page.evaluate('document.documentElement.scrollWidth'), target).toBeLessThanOrEqual(viewport.width)
    }
  })

  it('draws a diagram again when the scheme changes', async () => {
    const page = await open('concepts/how-heddle-works.html', { viewport })
    const brightness = async () => {
      await page.locator('.diagram .node .nodeLabel').first().waitFor()
      const color = await page.evaluate<string>(`getComputedStyle(document.querySelector('.diagram .node .nodeLabel')).color`)
      return Number(/\d+/.exec(color))
    }
    expect(await brightness()).toBeLessThan(100)
    await checkLayout(page, `site-diagrams-${viewport.width}`)
    if (isPhone) await page.getByRole('button', { name: 'mobile navigation' }).click()
    await page.getByRole('switch').click()
    await expect.poll(brightness).toBeGreaterThan(150)
  })
})

it.each([{ width: 1280, height: 720 }, PHONE])('shows the whole example on the first screen at $width px', async (viewport) => {
  const page = await open('', { viewport })
  const example = page.locator('.home-example pre')
  expect(await example.innerText()).toContain('createNetwork(')
  const { y, height } = (await example.boundingBox())!
  expect(y + height).toBeLessThanOrEqual(viewport.height)
  expect(await example.evaluate((pre) => pre.scrollWidth - pre.clientWidth)).toBe(0)
})

/** Queries as readers type them, with the page or section that answers each. */
const ANSWERS = {
  'schema migration': 'guides/change-a-contract.html',
  'sign in browser': 'guides/serve-over-http.html#sign-in-the-browser',
  'sync to SQL database': 'guides/copy-into-sql.html',
  'proof of a transaction': 'guides/verify-a-receipt.html',
  history: 'guides/query-the-state.html#read-the-history-of-a-record',
  quickstart: 'getting-started.html',
  'quick start': 'getting-started.html',
  downgrade: 'guides/change-a-network.html#upgrade-heddle',
  'register user': 'guides/manage-certificates.html#register-and-enroll-a-user',
  'release notes': 'changelog.html',
  GDPR: 'guides/use-private-data.html#expire-and-erase-values',
  backup: 'guides/back-up-and-recover.html',
  'how do I add an organization': 'guides/change-a-network.html#add-an-organization',
  'rotate certificates': 'guides/manage-certificates.html',
  'set up TLS': 'guides/manage-certificates.html#set-up-tls',
  'multiple channels': 'guides/configure-and-run.html#use-multiple-channels',
  'user permissions': 'guides/write-a-contract.html#check-a-users-permissions',
  'unit testing contracts': 'guides/test-chaincode.html',
  pagination: 'guides/query-the-state.html#page-through-results',
  'docker compose': 'guides/run-in-containers.html',
  k8s: 'guides/run-on-kubernetes.html',
  'listening to events': 'tutorials/application/5-listen-for-events.html',
  'why did my transaction fail': 'guides/test-chaincode.html#debug-a-failed-transaction',
  'migrate from Fabric': 'guides/adopt-from-fabric.html',
  'disk full': 'guides/monitor-a-network.html#watch-disk-space',
  certifcate: 'guides/manage-certificates.html',
  createNetwork: 'api/sdk.html#createnetwork',
  verifyReceipt: 'api/sdk/admin/#verifyreceipt',
  defineContract: 'api/contract.html#definecontract',
  'Contract.submit': 'api/client.html#submit',
  // These words are only in a docstring.
  'PKCS#10 RFC 2986': 'api/client.html#certificaterequest',
}

it('has the answer to a query among the first three results', async () => {
  const page = await open('')
  await page.getByRole('button', { name: 'Search' }).click()
  const results = page.locator('a.result')
  for (const [query, answer] of Object.entries(ANSWERS)) {
    await page.getByRole('searchbox').fill('')
    await results.first().waitFor({ state: 'detached' })
    await page.getByRole('searchbox').fill(query)
    await results.first().waitFor()
    const links = await results.evaluateAll((all) => all.slice(0, 3).map((each) => each.getAttribute('href')))
    expect.soft(links, query).toContainEqual(expect.stringContaining(`/heddle/${answer}`))
  }
})

it('draws every diagram', async () => {
  const page = await open('', { viewport: PHONE, colorScheme: 'dark' })
  for (const { url, text } of pages.filter(({ text }) => /^```mermaid/m.test(text))) {
    await page.goto(site + url)
    await expect.poll(() => page.locator('.diagram > svg').count(), { message: url }).toBe(text.match(/^```mermaid/gm)!.length)
    await checkLayout(page, `site-${url.replace(/\W/g, '-')}`)
  }
})

it('marks the lines of a diff, and copies the text that results from it', async () => {
  const [first] = pages.flatMap(({ url, text }) =>
    [...text.matchAll(/^```diff \S+\n(.*?)\n```$/gms)]
      .map(([, diff]) => ({ url, diff: diff! }))
      .filter(({ diff }) => /^-/m.test(diff)),
  )
  const page = await open(first!.url, { permissions: ['clipboard-read', 'clipboard-write'] })
  const block = page.locator('.titled-code:has(.diff.remove)').first()
  expect(await block.locator('.diff.add').count()).toBe(first!.diff.match(/^\+/gm)?.length ?? 0)
  for (const [i, hunk] of first!.diff.split(/\n@@.*\n/).entries()) {
    await block.getByRole('button').nth(i).click()
    await expect.poll(() => page.evaluate('navigator.clipboard.readText()')).toBe(hunk.replace(/^(-.*\n?|.)/gm, ''))
  }
})

it("shows an example's folders and files", async () => {
  const page = await open('examples/letter-of-credit/', { viewport: PHONE })
  for (const name of [/^Browse the files/, /^src\/$/, /^chaincode\.ts$/]) await page.getByRole('link', { name }).click()
  await seeTitle(page, 'chaincode.ts')
  expect(await page.locator('pre').textContent()).toBe(
    readFileSync(join(root, 'examples/letter-of-credit/src/chaincode.ts'), 'utf8'),
  )
  await checkLayout(page, 'site-source')
})

// `npm test` cannot check these files, because it does not install the site's tools.
it("the site's own code has no type errors", () => {
  const tsc = spawnSync(process.execPath, ['node_modules/typescript/bin/tsc', '-p', 'docs/tooling'], {
    cwd: root,
    encoding: 'utf8',
  })
  expect(tsc).toMatchObject({ stdout: '', status: 0 })
})

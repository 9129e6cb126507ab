import { type ChildProcess, execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { get } from 'node:http'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { promisify } from 'node:util'
import type { Locator, Page } from 'playwright-core'
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest'
import type { LetterList, PhaseResult } from '../../examples/letter-of-credit/src/web/protocol.ts'
import { root } from '../source-tree.ts'
import { checkPage, openWindow, seeText } from './browser.fixture.ts'

const EXAMPLE = join(root, 'examples/letter-of-credit')
const MAIN = join(EXAMPLE, 'dist/main.js')
const SCRIPT = '"><img src=x onerror="globalThis.planted=1"><script>globalThis.planted=1</script>'
const PHONE = { viewport: { width: 375, height: 720 }, colorScheme: 'dark' } as const
const APPLICATION = {
  applicant: 'Nordhavn Textiles A/S',
  beneficiary: 'Chittagong Weaving Mills',
  goods: 'cotton cloth',
  amount: 6_400_000,
  documents: ['bill of lading', 'insurance certificate'],
}

let folder: string
let server: ChildProcess
let url: string

/** Runs what `npm start -- --web` runs, on a data folder of its own. */
async function start(...options: string[]): Promise<void> {
  const args = [MAIN, '--web', ...options, '--config', join(folder, 'network.yaml')]
  server = spawn(process.execPath, args, { stdio: ['ignore', 'pipe', 'inherit'] })
  const lines = createInterface(server.stdout!)
  url = await new Promise((resolve, reject) => {
    lines.on('line', (line) => /application +http/.test(line) && resolve(line.split(' ').at(-1)!))
    lines.on('close', () => reject(new Error('the application did not start')))
  })
}

async function stop(signal: NodeJS.Signals): Promise<number | null> {
  if (server.kill(signal)) await once(server, 'exit')
  return server.exitCode
}

beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 'heddle-web-'))
  const config = await readFile(join(EXAMPLE, 'network.yaml'), 'utf8')
  await writeFile(join(folder, 'network.yaml'), config.replace('./dist/', `${EXAMPLE}/dist/`))
  // Unlike a port that the system assigns, the usual one is still free for the restart.
  await start()
})
afterAll(async () => {
  await stop('SIGKILL')
  await rm(folder, { recursive: true })
})

const post = (role: string, action: string, body: object, headers = {}) =>
  fetch(`${url}/api/${role}/actions/${action}`, {
    method: 'POST',
    headers: { 'content-type': 'application/json', ...headers },
    body: JSON.stringify(body),
  })

/** Returns the code with which an action ends. */
async function act(role: string, action: string, body: object): Promise<string> {
  const lines = (await (await post(role, action, body)).text()).trim().split('\n')
  const { phase, failure } = JSON.parse(lines.at(-1)!) as PhaseResult
  return failure?.code ?? (phase === 'commit' ? 'VALID' : lines.join())
}

const read = async <T>(path: string) => (await (await fetch(`${url}/api/${path}`)).json()) as T
const link = (page: Page, name: string) => page.getByRole('link', { name })
const press = (page: Page, name: string) => page.getByRole('button', { name, exact: true }).click()
const seeStage = (page: Page, stage: string) => page.locator('[aria-current=step]', { hasText: stage }).waitFor()
const transaction = (page: Page, action: string) => page.getByRole('region', { name: `Transaction: ${action}` })

async function commit(page: Page, button: string, action: string): Promise<void> {
  await press(page, button)
  await transaction(page, action)
    .getByText(/^Valid in block \d+/)
    .waitFor()
}

/** Takes a new letter to the point at which it can be paid. */
async function accept(id: string): Promise<void> {
  await act('importer-bank', 'apply', { ...APPLICATION, amount: 1000, id })
  await act('importer-bank', 'issue', { id })
  await act('carrier', 'ship', { id, vessel: 'MV Aurora' })
  await act('exporter-bank', 'present', { id, documents: APPLICATION.documents })
  expect(await act('importer-bank', 'accept', { id })).toBe('VALID')
}

describe('the letter of credit in the browser', () => {
  it('takes a letter from application to payment in windows that update live, and shows the carrier only a hash', async () => {
    const importer = await openWindow(url)
    await link(importer, 'Importer’s bank').waitFor()
    await checkPage(importer, 'letter-roles')
    await link(importer, 'Importer’s bank').click()
    const other = await openWindow(`${url}/carrier`, PHONE)
    await seeText(other, 'No letters yet')
    await checkPage(other, 'letter-empty-narrow')

    // The form is filled in with the keyboard alone.
    await link(importer, 'Apply for a letter').press('Enter')
    await importer.getByLabel('Reference').selectText()
    for (const text of [
      'LC-2041',
      'Lagos Coffee Roasters Ltd',
      'Cooperativa Cafetera Andina',
      '600 bags of green coffee',
      '182500',
    ]) {
      await importer.keyboard.insertText(text)
      await importer.keyboard.press('Tab')
    }
    await checkPage(importer, 'letter-apply')
    await importer.keyboard.press('Enter')
    await seeStage(importer, 'applied')
    expect(await transaction(importer, 'apply').innerText()).toMatch(
      /Endorse\s+Signed by .* bank and .* bank.*Order\s+Accepted.*Commit\s+Valid in block/s,
    )

    await link(other, 'LC-2041').click()
    await commit(importer, 'Issue the letter', 'issue')
    await importer.getByLabel('New amount').pressSequentially('12,50')
    expect(await importer.getByLabel('New amount').evaluate((input) => input.matches(':invalid'))).toBe(true)
    await importer.getByLabel('New amount').fill('179000.10')
    await commit(importer, 'Amend the amount', 'amend')
    await seeText(importer, 'USD 179,000.10')
    await seeText(other, 'amended')
    const hashes = () => Promise.all([importer, other].map((page) => page.locator('code').innerText()))
    await expect.poll(async () => (await hashes()).join()).toMatch(/^([0-9a-f]{64}),\1$/)
    expect(await other.locator('main').innerText()).not.toMatch(/179,000|green coffee/)
    for (const path of ['letters', 'letter?id=LC-2041'])
      expect(JSON.stringify(await read(`carrier/${path}`))).not.toMatch(/"amount"|green coffee|"balance"/)
    await other.getByLabel('Vessel').fill('MV Aurora')
    await commit(other, 'Ship the goods', 'ship')
    await seeStage(other, 'shipped')
    await checkPage(other, 'letter-carrier-narrow')

    await seeText(importer, 'MV Aurora')
    await other.getByLabel('Role').selectOption('exporter-bank')
    await commit(other, 'Present the documents', 'present')
    await commit(importer, 'Accept the documents', 'accept')
    await seeStage(importer, 'accepted')
    await checkPage(importer, 'letter-of-credit')
    await link(other, 'All letters').click()
    await seeText(other, 'Balance: USD 50,000.00')
    await seeText(await openWindow(`${url}/importer-bank`), 'of which USD 179,000.10 is set aside')
    await commit(importer, 'Pay', 'pay')
    await seeText(other, 'Balance: USD 229,000.10')
    await checkPage(other, 'letter-list-narrow')
    await seeStage(importer, 'paid')
    const history = await importer.getByRole('rowheader').allTextContents()
    expect(history).toEqual(['paid', 'accepted', 'presented', 'shipped', 'amended', 'issued', 'applied'])
  })

  it('explains refusals, and links an invalid transaction to the explorer', async () => {
    expect(await act('importer-bank', 'apply', { ...APPLICATION, id: 'LC-2042' })).toBe('VALID')
    const page = await openWindow(`${url}/importer-bank/letter?id=LC-2042`)
    await press(page, 'Use dark colors')
    await page.getByRole('switch').press('Space')
    await page.getByLabel('Any action').selectOption('pay')
    await press(page, 'Pay')
    await seeText(page, 'The contract refused: letter LC-2042 is applied, not accepted.')

    await page.getByLabel('Any action').selectOption('issue')
    await page.getByLabel('Ask no other organization').check()
    await press(page, 'Issue the letter')
    await seeText(page, 'An endorsement is missing')
    await seeStage(page, 'applied')
    await checkPage(page, 'letter-refusal-dark')
    const [explorer] = await Promise.all([page.context().waitForEvent('page'), link(page, 'Open in the explorer').click()])
    await explorer.getByRole('region', { name: 'Why it failed' }).getByText('ExporterBankMSP.peer missing').first().waitFor()
  })

  it('opens the explorer as the current role, so that only the banks see the terms', async () => {
    expect(await act('importer-bank', 'apply', { ...APPLICATION, id: 'LC-2050' })).toBe('VALID')
    const page = await openWindow(`${url}/exporter-bank/letter?id=LC-2050`)
    const follow = async (anchor: Locator, user: string): Promise<Page> => {
      const [explorer] = await Promise.all([page.context().waitForEvent('page'), anchor.click()])
      expect(await explorer.getByLabel('View as').inputValue()).toBe(user)
      return explorer
    }
    const change = page.getByTitle('Show the transaction in the explorer')
    await follow(link(page, 'Explorer'), 'ExporterBank/admin')
    await seeText(await follow(change, 'ExporterBank/admin'), APPLICATION.goods)
    await page.getByLabel('Role').selectOption('carrier')
    const carrier = await follow(change, 'Carrier/admin')
    // A link that is opened in a further tab names no user.
    for (const explorer of [carrier, await openWindow(carrier.url())]) {
      await seeText(explorer, 'The value is private')
      expect(await explorer.content()).not.toContain(APPLICATION.goods)
      expect(await explorer.getByLabel('View as').inputValue()).toBe('Carrier/admin')
    }
  })

  it('shows hostile text as text, up to a refusal of the documents', async () => {
    const id = 'LC-2043'
    const hostile = { applicant: SCRIPT, beneficiary: 'W'.repeat(200), goods: SCRIPT, documents: [SCRIPT, 'invoice'] }
    expect([
      await act('importer-bank', 'apply', { ...APPLICATION, ...hostile, id }),
      await act('importer-bank', 'issue', { id }),
      await act('carrier', 'ship', { id, vessel: SCRIPT }),
      await act('exporter-bank', 'present', { id, documents: ['invoice'] }),
    ]).toEqual(['VALID', 'VALID', 'VALID', 'VALID'])
    const page = await openWindow(`${url}/importer-bank`)
    await seeText(page, SCRIPT)
    await checkPage(page, 'letter-list')
    await link(page, id).click()
    await press(page, 'Accept the documents')
    await seeText(page, `lacks ${SCRIPT}`)
    await page.getByLabel('reason to refuse').fill(SCRIPT)
    await commit(page, 'Refuse the documents', 'refuse')
    await seeStage(page, 'refused')
    await seeText(page, 'Refused because')
    await checkPage(page, 'letter-hostile')
    expect(await page.evaluate('globalThis.planted')).toBeUndefined()
  })

  it('lets a person pay with a key that stays in the browser, and an outsider verify the receipt offline', async () => {
    const id = 'LC-2045'
    await accept(id)
    const page = await openWindow(`${url}/importer-bank/letter?id=${id}`)
    await page.getByLabel('Your name').fill('Ada Okafor')
    await checkPage(page, 'letter-sign')
    await press(page, 'Sign and pay')
    await seeStage(page, 'paid')
    const [download] = await Promise.all([page.waitForEvent('download'), link(page, 'Download the receipt').click()])
    const receipt = join(folder, download.suggestedFilename())
    await download.saveAs(receipt)
    await checkPage(page, 'letter-receipt')
    const exported = await page.evaluate(`new Promise((resolve) => {
      indexedDB.open('keyval-store').onsuccess = ({ target }) => {
        target.result.transaction('keyval').objectStore('keyval').get('Ada Okafor').onsuccess = ({ target: { result } }) =>
          resolve(crypto.subtle.exportKey('pkcs8', result.privateKey).catch(({ name }) => [name, typeof Buffer]))
      }
    })`)
    expect(exported).toEqual(['InvalidAccessError', 'undefined'])
    await page.close()

    expect(await stop('SIGINT')).toBe(0)
    const args = [
      join(root, 'packages/cli/dist/main.js'),
      'receipt',
      'verify',
      receipt,
      '--trust',
      join(folder, '.heddle/web/trust.json'),
    ]
    const { stdout } = await promisify(execFile)(process.execPath, args).finally(() => start('--port', new URL(url).port))
    expect(stdout).toMatch(/caller +ImporterBankMSP: .*CN=Ada Okafor\n.*\nfunction +pay\nargument 1 +{"id":"LC-2045"}\n/)
    expect(stdout.match(/^vouched for by +\w+/gm)?.map((line) => line.split(' ').at(-1))).toEqual([
      'ImporterBankMSP',
      'ExporterBankMSP',
    ])
    expect(stdout).toContain('The transaction is valid, and has taken effect.')
  })

  it.each(['José', "O'Brien", '李明'])('lets %s sign, and later offers a receipt whose command works', async (name) => {
    const id = `LC-${name.length}`
    await accept(id)
    const page = await openWindow(`${url}/importer-bank/letter?id=${id}`)
    for (const blank of ['   ', '\u200b', '\u3164']) {
      await page.getByLabel('Your name').fill(blank)
      expect(await page.locator('input:invalid').count()).toBe(1)
    }
    await page.getByLabel('Your name').fill(` ${name} `)
    await commit(page, 'Sign and pay', 'pay')
    const later = await openWindow(`${url}/exporter-bank/letter?id=${id}`)
    const command = await later.getByRole('region', { name: 'Receipt' }).locator('code').innerText()
    const cwd = await mkdtemp(join(root, 'node_modules', '.receipt-'))
    onTestFinished(() => rm(cwd, { recursive: true }))
    const { stdout } = await promisify(execFile)('sh', ['-c', command], { cwd })
    expect(stdout).toContain(`CN=${name}\n`)
  })

  it('reports a signed payment whose response is lost as unknown, and then finds out', async () => {
    await accept('LC-2046')
    const page = await openWindow(`${url}/importer-bank/letter?id=LC-2046`, { expectedErrors: /net::ERR_FAILED/ })
    await page.route('**/ledger/submit', (route) => route.fetch().then(() => route.abort()))
    await page.getByLabel('Your name').fill('Ada')
    await press(page, 'Sign and pay')
    await transaction(page, 'pay').getByText('The outcome is unknown').waitFor()
    await checkPage(page, 'letter-unknown')
    await page.unrouteAll({ behavior: 'ignoreErrors' })
    await transaction(page, 'pay')
      .getByText(/^Valid in block/)
      .waitFor()
  })

  it('explains that the funds do not cover a letter, which can then be withdrawn', async () => {
    await act('importer-bank', 'apply', { ...APPLICATION, amount: 1e13, id: 'LC-2047' })
    const page = await openWindow(`${url}/importer-bank/letter?id=LC-2047`, { expectedErrors: /status of 404/ })
    await press(page, 'Issue the letter')
    await seeText(page, /has USD [\d,.]+ available, and letter LC-2047 needs USD 99,99[\d,.]+ more than that/)
    await commit(page, 'Withdraw the application', 'withdraw')
    await seeText(page, 'This letter is closed')
    await checkPage(page, 'letter-withdrawn')
    await page.goto(`${url}/importer-bank/letter?id=LC-0`)
    await seeText(page, 'There is no letter LC-0.')
  })

  it('says when it is disconnected, and has its data after a restart', async () => {
    await act('importer-bank', 'apply', { ...APPLICATION, id: 'LC-2044' })
    const before = await read<LetterList>('importer-bank/letters')
    const page = await openWindow(`${url}/importer-bank/letter?id=LC-2044`, { expectedErrors: /net::ERR_/ })
    await seeStage(page, 'applied')
    expect(await stop('SIGINT')).toBe(0)
    await seeText(page, 'The server does not respond')
    await press(page, 'Issue the letter')
    await seeText(page, 'The outcome is unknown')
    await checkPage(page, 'letter-disconnected')
    await start('--port', new URL(url).port)
    await page.getByText('The server does not respond').waitFor({ state: 'hidden' })
    expect(await read('importer-bank/letters')).toEqual(before)
    expect(await act('importer-bank', 'issue', { id: 'LC-2044' })).toBe('VALID')
    await seeStage(page, 'issued')
  })
})

it('the script without --web mentions it, and loads none of its code', async () => {
  const hook = `import { registerHooks } from 'node:module'
    registerHooks({ load(url, context, next) {
      if (/dist.web.|(rest|explorer).dist.|node_modules.@?fastify/.test(url)) throw new Error('loaded ' + url)
      return next(url, context)
    } })`
  const args = ['--import', `data:text/javascript,${encodeURIComponent(hook)}`, MAIN, '--config', join(folder, 'network.yaml')]
  const run = (...more: string[]) => promisify(execFile)(process.execPath, [...args, ...more])
  expect((await run()).stdout).toContain('npm start -- --web')
  await expect(run('--web')).rejects.toThrow('loaded file:')
  await expect(run('--web', '--port', '1e3')).rejects.toMatchObject({
    code: 2,
    stderr: expect.stringContaining('--port must be'),
  })
})

describe('its backend', () => {
  it('listens on loopback, serves no other site, and sets a content security policy', async () => {
    expect(url).toMatch(/^http:\/\/127\.0\.0\.1:/)
    expect((await fetch(url)).headers.get('content-security-policy')).toContain("script-src 'self'")
    const crossSite = await post('importer-bank', 'apply', { ...APPLICATION, id: 'X' }, { origin: 'https://example.com' })
    expect(crossSite.status).toBe(403)
    const [rebound] = await once(get(`${url}/api/importer-bank/letters`, { headers: { host: 'example.com' } }), 'response')
    expect(rebound.resume().statusCode).toBe(403)
  })

  it('rejects malformed fields, and leaves the rules to the chaincode', async () => {
    const changes = [
      { id: '../x' },
      { amount: 0 },
      { amount: 1.5 },
      { goods: 'a\0b' },
      { goods: 'x'.repeat(201) },
      { applicant: {} },
      { applicant: '  ' },
    ]
    for (const change of changes)
      expect((await post('importer-bank', 'apply', { ...APPLICATION, id: 'X', ...change })).status, JSON.stringify(change)).toBe(
        400,
      )
    expect(await act('carrier', 'apply', { ...APPLICATION, id: 'X' })).toBe('ENDORSE_REFUSED')
    expect(await read('carrier/letter?id=X')).toMatchObject({ status: 404, code: 'REST_NOT_FOUND' })
  })

  it('salts equal terms differently, and lists letters in pages', async () => {
    const ids = Array.from({ length: 26 }, (_, i) => `Z-${10 + i}`)
    await Promise.all(ids.map((id) => act('importer-bank', 'apply', { ...APPLICATION, id })))
    // An action ends when the importer's peer has committed it. The carrier's peer may do so later.
    for (const id of ids) await expect.poll(() => read(`carrier/letter?id=${id}`)).toMatchObject({ id })
    const first = await read<LetterList>('carrier/letters?bookmark=Z')
    const second = await read<LetterList>(`carrier/letters?bookmark=${first.bookmark}`)
    expect([first.letters.length, second.bookmark]).toEqual([25, ''])
    const letters = [...first.letters, ...second.letters]
    expect(letters.map(({ id }) => id)).toEqual(ids)
    expect(new Set(letters.map(({ termsHash }) => termsHash)).size).toBe(ids.length)

    // A letter that waits for the role comes first, also from a later page.
    await act('importer-bank', 'issue', { id: ids.at(-1) })
    await expect.poll(async () => (await read<LetterList>('carrier/letters')).waiting.at(-1)?.id).toBe(ids.at(-1))
  })
})

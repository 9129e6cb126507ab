// The page that `heddle plugin simulate` writes for a failure.
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { type Diagram, diagramPage, recordDiagram } from '@heddle/testkit/simulator'
import type { Page } from 'playwright-core'
import { expect, it, onTestFinished } from 'vitest'
import { leaderless, shortPlan } from '../../packages/testkit/test/leaderless.fixture.ts'
import { checkPage, openWindow, type WindowOptions } from './browser.fixture.ts'

const HOSTILE = '</script><img src=//example.com/x onerror=alert(1)><!--'

async function open(diagram: Diagram, options?: WindowOptions): Promise<{ page: Page; requests: string[] }> {
  const requests: string[] = []
  const server = createServer((request, response) => {
    requests.push(request.url!)
    response.setHeader('content-type', 'text/html').end(diagramPage(diagram))
  }).listen(0, '127.0.0.1')
  onTestFinished(() => void server.close().closeAllConnections())
  await once(server, 'listening')
  return { page: await openWindow(`http://127.0.0.1:${(server.address() as AddressInfo).port}/`, options), requests }
}

const nextFrame = (page: Page) => page.evaluate('new Promise(requestAnimationFrame)')

async function view(page: Page) {
  await nextFrame(page)
  const [first, last, rows] = (await page.getByRole('status').innerText()).match(/\d+/g)!.map(Number)
  return { first: first!, shown: last! - first! + 1, rows: rows! }
}

it("shows what each node of a stalled cluster waits for, and a plugin's text only as text", async () => {
  const subject = leaderless(() => HOSTILE)
  const { diagram } = await recordDiagram(subject, shortPlan(subject))
  const { page, requests } = await open({ ...diagram, title: HOSTILE }, { expectedErrors: /Content Security Policy/ })
  expect(await page.locator('h1').innerText()).toContain(`${HOSTILE}: liveness`)
  expect(await page.locator('#summary').innerText()).toMatch(/^Stalled from 1\.\d+ s to 10\.000 s\..* Unanswered: tx0 tx1\.$/)
  const text = expect.stringContaining(`text=${HOSTILE}`)
  for (const node of ['orderer0', 'orderer1', 'orderer2']) {
    const cells = await page.locator(`tr:has(th:text-is("${node}")) td`).allInnerTexts()
    expect(cells).toEqual([expect.stringMatching(/^there is no leader\n.*onerror/), text, text, text])
  }

  const { rows } = await view(page)
  await page.getByLabel('Heartbeats').check()
  expect((await view(page)).rows).toBeGreaterThan(2 * rows)
  await page.getByLabel('Heartbeats').uncheck()
  await checkPage(page, 'diagram-light')
  const light = await page.evaluate(`document.querySelector('#diagram').toDataURL()`)
  await page.emulateMedia({ colorScheme: 'dark' })
  await checkPage(page, 'diagram-dark')
  expect(await page.evaluate(`document.querySelector('#diagram').toDataURL()`)).not.toBe(light)

  expect(await page.evaluate(`fetch('/x').then(() => 'loaded', () => 'refused')`)).toBe('refused')
  expect(await page.locator('img').count()).toBe(0)
  expect(requests).toEqual(['/'])
})

it('zooms, pans, filters and selects among 10,000 messages, and draws only what is in view', async () => {
  const events = Array.from({ length: 10_000 }, (_, i) => {
    const kind = i % 4 === 0 ? 'propose' : 'vote'
    const deliveries = [
      { to: `orderer${(i + 1) % 5}`, ...(i === 7 ? { lost: 'the link is cut' } : { time: i === 0 ? 5.5 : i + 0.5 }) },
    ]
    return { time: i, actor: `orderer${i % 5}`, type: 'message', kind, text: `${kind} number=${i};`, deliveries } as const
  })
  const { page } = await open({
    title: 'large',
    nodes: [0, 1, 2, 3, 4].map((i) => ({ name: `orderer${i}`, isFaulty: false })),
    events: [...events, { time: 10_000, actor: 'checker', type: 'violation', text: 'agreement' }],
    from: 0,
    omitted: 0,
  })
  const canvas = page.getByRole('application')
  const selection = () => page.locator('#selection').innerText()
  /** Counts the lines that an action draws. That is what makes a frame slow, and it does not depend on the machine. */
  const strokes = async (action: () => Promise<void>): Promise<number> => {
    await page.evaluate('globalThis.strokes = 0')
    await action()
    await nextFrame(page)
    return page.evaluate('globalThis.strokes')
  }
  await page.evaluate(`{
    const { stroke } = CanvasRenderingContext2D.prototype
    CanvasRenderingContext2D.prototype.stroke = function () { globalThis.strokes++; stroke.call(this) }
  }`)
  const opened = await view(page)
  expect([opened.rows, opened.first + opened.shown - 1]).toEqual([10_001, 10_001])

  expect(await strokes(() => canvas.press('-'))).toBeLessThan(100)
  expect((await view(page)).shown).toBeGreaterThan(opened.shown * 1.3)
  expect(await strokes(() => page.getByRole('button', { name: 'Fit period' }).click())).toSatisfy(
    (n: number) => n > 300 && n < 2_000,
  )
  expect((await view(page)).shown).toBe(10_001)

  await page.getByRole('button', { name: 'Start of period' }).click()
  // The text of the eighth row, and then the middle of the first arrow, which lies in the fourth row.
  await canvas.click({ position: { x: 900, y: 22 + 7.5 * 16 } })
  expect(await selection()).toBe('0.007000 orderer2: vote number=7;\norderer3 never gets it: the link is cut')
  await canvas.click({ position: { x: 176, y: 22 + 3.25 * 16 } })
  await canvas.press('ArrowDown')
  expect(await selection()).toBe('0.001000 orderer1: vote number=1;\norderer2 gets it at 0.001500')
  await canvas.press('ArrowRight')
  expect(await page.locator('[aria-current] th').innerText()).toBe('orderer2')
  await page.mouse.wheel(0, 1_600)
  await expect.poll(async () => (await view(page)).first).toBe(101)

  await page.getByLabel('vote').uncheck()
  expect((await view(page)).rows).toBe(2_501)
  for (const i of [0, 1]) await page.getByLabel(`orderer${i}`).uncheck()
  expect((await view(page)).rows).toBe(2_001)
  await page.getByLabel('Find').fill('number=8;|number=12;')
  expect((await view(page)).rows).toBe(3)
})

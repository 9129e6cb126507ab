// Drives a real Chromium. Every window fails its test on a console error, a request to another host, or a serious accessibility finding.
import { mkdirSync } from 'node:fs'
import { join } from 'node:path'
import axe from 'axe-core'
import { type Browser, type BrowserContextOptions, type Page } from 'playwright-core'
import { afterAll, expect, onTestFinished } from 'vitest'
import { launchChromium } from './chromium.ts'

/** It only catches hangs. */
const STEP_TIMEOUT_MS = 120_000

export const PHONE = { width: 375, height: 720 }

let browser: Promise<Browser> | undefined
afterAll(async () => (await browser)?.close())

export interface WindowOptions extends BrowserContextOptions {
  /** Console errors that the test provokes. Chromium logs one for each failed request. */
  readonly expectedErrors?: RegExp
}

/** Opens a window with storage of its own, for the rest of the test. */
export async function openWindow(url: string, { expectedErrors, ...options }: WindowOptions = {}): Promise<Page> {
  browser ??= launchChromium()
  const context = await (await browser).newContext({
    viewport: { width: 1280, height: 800 },
    locale: 'en-US',
    reducedMotion: 'reduce',
    ...options,
  })
  context.setDefaultTimeout(STEP_TIMEOUT_MS)
  const problems: string[] = []
  context.on('console', (message) => message.type() === 'error' && problems.push(message.text()))
  context.on('weberror', (error) => problems.push(String(error.error())))
  context.on('dialog', (dialog) => problems.push(`a script opened a dialog: ${dialog.message()}`))
  context.on(
    'request',
    (request) => /^(data:|blob:|http:\/\/127\.0\.0\.1:)/.test(request.url()) || problems.push(`requested ${request.url()}`),
  )
  onTestFinished(async () => {
    const unexpected = problems.filter((problem) => !expectedErrors?.test(problem))
    await context.close()
    expect(unexpected).toEqual([])
  })
  const page = await context.newPage()
  await page.goto(url)
  return page
}

/** Waits until a text is visible. */
export function seeText(page: Page, text: string | RegExp): Promise<void> {
  return page.getByText(text).filter({ visible: true }).first().waitFor()
}

/** Checks that the page fits the window's width. If HEDDLE_SCREENSHOTS names a folder, it also saves a picture of the page there. */
export async function checkLayout(page: Page, name: string): Promise<void> {
  // The layout has transitions when the window is resized.
  await page.evaluate('document.getAnimations().forEach((each) => each instanceof CSSTransition && each.finish())')
  const folder = process.env.HEDDLE_SCREENSHOTS
  if (folder !== undefined) {
    mkdirSync(folder, { recursive: true })
    // The fixed header would otherwise cover the middle of the picture.
    await page.evaluate('scrollTo(0, 0)')
    await page.screenshot({ path: join(folder, `${name}.png`), fullPage: true, animations: 'disabled' })
  }
  expect(
    await page.evaluate('document.documentElement.scrollWidth - innerWidth'),
    `${name} is wider than the window`,
  ).toBeLessThanOrEqual(0)
}

/** Checks the layout, and that axe finds nothing serious. */
export async function checkPage(page: Page, name: string): Promise<void> {
  await checkLayout(page, name)
  // The debugging protocol runs it, which the content security policy does not restrict.
  await page.evaluate(`globalThis.axe ?? (0, eval)(${JSON.stringify(axe.source)}), undefined`)
  const { violations } = (await page.evaluate(`axe.run({ preload: false, resultTypes: ['violations'] })`)) as axe.AxeResults
  const serious = violations.filter(({ impact }) => impact === 'serious' || impact === 'critical')
  expect(
    serious.flatMap(({ id, nodes }) => nodes.map(({ html, failureSummary }) => `${name}: ${id}: ${html} ${failureSummary}`)),
  ).toEqual([])
}

/** Checks a page on a desktop and on a phone, where no table may scroll sideways. */
export async function checkWidths(page: Page, name: string): Promise<void> {
  const desktop = page.viewportSize()!
  await checkPage(page, name)
  await page.setViewportSize(PHONE)
  await checkLayout(page, `${name}-narrow`)
  expect(await page.evaluate(`[...document.querySelectorAll('.rows')].some((each) => each.scrollWidth > each.clientWidth)`)).toBe(
    false,
  )
  await page.setViewportSize(desktop)
}

import type { Browser, CDPSession, Page } from 'playwright-core'
import { launchChromium } from '../../browser/chromium.ts'
import { CHANNEL } from './network.ts'

/** The links that the visitor follows in turn. The document is never reloaded, so whatever the page leaks accumulates. */
const TOUR = ['Blocks', 'State', 'Conflicts', 'Overview']
/** It only catches hangs. */
const STEP_TIMEOUT_MS = 120_000

/** An explorer that stays open in Chromium. */
export class ExplorerPage {
  /** Uncaught errors of the page, and responses with an unexpected status. */
  readonly problems: string[] = []
  /** The number of successful requests to the REST gateway. */
  requests = 0
  private readonly browser: Browser
  private readonly page: Page
  private readonly devtools: CDPSession
  private visits = 0

  private constructor(browser: Browser, page: Page, devtools: CDPSession) {
    this.browser = browser
    this.page = page
    this.devtools = devtools
    page.setDefaultTimeout(STEP_TIMEOUT_MS)
    page.on('pageerror', (error) => this.problems.push(error.message))
    page.on('response', (response) => {
      const status = response.status()
      if (status < 400) this.requests++
      else if (status !== 429 && status !== 503) this.problems.push(`${status} for ${response.url()}`)
    })
  }

  static async open(url: string): Promise<ExplorerPage> {
    const browser = await launchChromium()
    const page = await browser.newPage({ reducedMotion: 'reduce' })
    const explorer = new ExplorerPage(browser, page, await page.context().newCDPSession(page))
    await page.goto(`${url}/channels/${CHANNEL}`)
    return explorer
  }

  async visitNext(): Promise<void> {
    await this.page
      .getByRole('link', { name: TOUR[this.visits++ % TOUR.length]! })
      .first()
      .dispatchEvent('click')
  }

  /** Returns the size of the page's heap after a garbage collection. */
  async heapBytes(): Promise<number> {
    await this.devtools.send('HeapProfiler.collectGarbage')
    return (await this.devtools.send('Runtime.getHeapUsage')).usedSize
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.browser.close()
  }
}

import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { compare, formatPage } from '../../packages/compare/dist/index.js'
import { HOSTILE } from '../../packages/compare/test/broken.fixture.ts'
import { checkWidths, openWindow, seeText } from './browser.fixture.ts'

let html: string
const server = createServer((_, response) => response.setHeader('content-type', 'text/html').end(html))

beforeAll(async () => {
  const broken = { use: '../../packages/compare/test/broken.fixture.ts', options: { flaw: 'throws' }, label: 'broken' }
  const plugins = ['raft', { use: 'bft', label: HOSTILE }, broken]
  const scenarios = [{ name: '<b>narrow', bandwidth: 50, size: 60_000, load: 5 }, 'malicious-leader' as const]
  html = formatPage(await compare({ plugins, scenarios, nodes: [4, 5], duration: 1_000, seeds: 2, base: import.meta.url }))
  await once(server.listen(0, '127.0.0.1'), 'listening')
}, 300_000)
afterAll(() => void server.close())

it.each(['light', 'dark'] as const)(
  'the comparison shows verdicts and plots, and the text of plugins as text: %s',
  async (colorScheme) => {
    const page = await openWindow(`http://127.0.0.1:${(server.address() as AddressInfo).port}/`, { colorScheme })
    await seeText(page, 'NOT SAFE')
    await seeText(page, /broken: halts: .*<img src=x/)
    await seeText(page, '<b>narrow')
    expect(await page.locator('img, script, b').count()).toBe(0)
    expect(await page.locator('svg').count()).toBe(9)
    expect(await page.locator('svg text').filter({ hasText: '<img src=x' }).count()).toBe(9)
    await checkWidths(page, `comparison-${colorScheme}`)
  },
)

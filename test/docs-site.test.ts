// These parts of the site's build need none of its tools. test/browser/site.browser.test.ts builds the real site.
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { brokenLinks } from '../docs/tooling/check-links.ts'
import { siteLink } from '../docs/tooling/routes.ts'

const files = ['README.md', 'docs/errors.md', 'docs/images/plot.svg', 'packages/sdk/README.md', 'packages/sdk/src/index.ts']

it.each([
  ['../errors.md#duties', '/errors.md#duties'],
  ['../../README.md', '/overview.md'],
  ['../../packages/sdk/#options', '/packages/sdk/index.md#options'],
  ['../../packages/sdk/src', '/source.html?path=packages/sdk/src'],
  ['/packages/sdk/src/index.ts#L3', '/source.html?path=packages/sdk/src/index.ts'],
  ['../images/plot.svg', '/images/plot.svg'],
  ['../../packages/sdk/sr', '/missing/packages/sdk/sr'],
  ['https://example.com/a.md', 'https://example.com/a.md'],
])('the link %s in a guide becomes %s', (link, expected) => {
  expect(siteLink(files, 'docs/guides/page.md', link)).toBe(expected)
})

it.each([
  ['<a href="/base/gone.html">', '/base/gone.html does not exist'],
  ['<a class="next" href="./#gone">', './#gone does not exist'],
  ['<a href="#top">', '#top does not exist'],
  ['<a href="/index.html">', '/index.html does not exist'],
  ['<img src="gone.png">', 'gone.png does not exist'],
  ['<img src="https://example.com/a.png">', 'https://example.com/a.png is on another host'],
])('the check of the built site reports %s', (html, problem) => {
  const folder = mkdtempSync(join(tmpdir(), 'heddle-site-'))
  onTestFinished(() => rmSync(folder, { recursive: true }))
  writeFileSync(
    join(folder, 'index.html'),
    '<h1 id="top"><a href="/base/#top"><a href="page.html?a=b"><a href="https://example.com">',
  )
  writeFileSync(join(folder, 'page.html'), html)
  expect(brokenLinks(folder, '/base/')).toEqual([`page.html: ${problem}`])
})

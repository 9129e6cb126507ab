// A browser opens six connections to a host. Listeners must not use them up, in one page or in many tabs.
import { relay } from '@heddle/rest'
import { createNetwork, defineChaincode } from '@heddle/sdk'
import { build } from 'esbuild'
import Fastify from 'fastify'
import type { Page } from 'playwright-core'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { openWindow } from './browser.fixture.ts'

const PAGE = `
  import { certificateRequest, connect, webCryptoSigner } from '@heddle/client'
  globalThis.heard = []
  globalThis.listen = async (name, count) => {
    const keys = await crypto.subtle.generateKey({ name: 'ECDSA', namedCurve: 'P-256' }, false, ['sign'])
    const response = await fetch('/enroll/' + name, { method: 'POST', body: await certificateRequest(keys, name) })
    const identity = { mspId: 'Org1MSP', certificate: await response.text(), signer: webCryptoSigner(keys.privateKey) }
    const send = (url, request) => fetch(url, { ...request, headers: { ...request.headers, 'x-session': name } })
    globalThis.gateway = await connect({ relay: '/ledger', fetch: send }, { channel: 'main', identity })
    const listener = (onPosition, fail) => {
      const names = []
      heard.push(names)
      const events = gateway.channel('main').chaincodeEvents('notes', { onPosition })
      Array.fromAsync(events, (event) => names.push(event.eventName)).catch(fail)
    }
    await Promise.all(Array.from({ length: count }, () => new Promise(listener)))
  }`

const stack = new AsyncDisposableStack()
let site: string

beforeAll(async () => {
  const stdin = { contents: PAGE, resolveDir: import.meta.dirname }
  const { outputFiles } = await build({ stdin, bundle: true, format: 'esm', platform: 'browser', write: false })
  const chaincode = defineChaincode({ emit: (stub, name = '') => stub.setEvent(name, Buffer.from(name)) })
  const network = stack.use(
    await createNetwork({ organizations: ['Org1'], chaincodes: { notes: { chaincode } }, log: { level: 'silent' } }),
  )
  const app = stack.use(Fastify({ forceCloseConnections: true }))
  app.addHook('onRequest', async ({ url, headers }, reply) => {
    if (url.startsWith('/ledger') && headers['x-session'] === undefined) return reply.code(401).send()
  })
  const peer = network.peer('peer0.org1').host
  app.register(relay, { prefix: '/ledger', peer, channel: 'main', chaincodes: ['notes'], events: ['notes'] })
  app.post<{ Body: string; Params: { name: string } }>('/enroll/:name', ({ body, params }) => {
    return network.organization('Org1').authority.issue({ enrollmentId: params.name, role: 'client' }, { request: body })
      .certificate
  })
  app.get('/page.js', (_, reply) => reply.type('text/javascript').send(outputFiles[0]!.text))
  app.get('/', (_, reply) =>
    reply.type('text/html').send('<link rel="icon" href="data:,"><script type="module" src="/page.js"></script>'),
  )
  site = await app.listen({ host: '127.0.0.1', port: 0 })
})
afterAll(() => stack.disposeAsync())

const emit = (page: Page, name: string) => page.evaluate(`gateway.contract('notes').submit('emit', '${name}').then(() => {})`)

async function expectHeard(page: Page, listeners: number, names: readonly string[]): Promise<void> {
  await page.waitForFunction(`heard.every((names) => names.length >= ${names.length})`, undefined, { polling: 50 })
  expect(await page.evaluate('heard')).toEqual(Array(listeners).fill(names))
}

it('lets a page with 90 listeners submit, also after a reload, which frees their places at the relay', async () => {
  const page = await openWindow(site)
  for (const round of ['first', 'second']) {
    await page.evaluate(`listen('ann', 90)`)
    const names = [`${round}-a`, `${round}-b`]
    for (const name of names) await emit(page, name)
    await expectHeard(page, 90, names)
    await page.reload()
  }
})

it('lets each of eight tabs listen and submit, whichever of them closes', async () => {
  const first = await openWindow(site)
  const tabs = [first]
  while (tabs.length < 8) tabs.push(await first.context().newPage())
  for (const tab of tabs) {
    await tab.goto(site)
    await tab.evaluate(`listen('bob', 2)`)
  }
  const names = tabs.map((_, index) => `tab-${index}`)
  for (const [index, tab] of tabs.entries()) {
    await emit(tab, names[index]!)
    await expectHeard(tab, 2, names.slice(0, index + 1))
    await tab.close()
  }
})

import cors from '@fastify/cors'
import { type MountedSites, relay, restApi } from '@heddle/rest'
import { createNetwork, defineChaincode } from '@heddle/sdk'
import Fastify from 'fastify'
import { afterAll, describe, expect, it, onTestFinished, vi } from 'vitest'

const network = await createNetwork({
  organizations: ['Org1'],
  chaincodes: { bank: { chaincode: defineChaincode({ close: () => '' }) } },
})
afterAll(() => network.stop())
const peer = network.peer('peer0.org1').host
const identity = network.organization('Org1').identity('client')
const OTHER = 'http://other.test'

describe.each(['restApi', 'relay'])('the mounted routes of %s', (plugin) => {
  /** Returns a function that tells whether a request with these headers is refused for its site. */
  async function mount(sites: MountedSites, { corsOrigin = '', listenHost = '127.0.0.1' } = {}) {
    const app = Fastify()
    onTestFinished(() => app.close())
    vi.spyOn(app.server, 'address').mockReturnValue({ address: listenHost, family: 'IPv4', port: 80 })
    if (corsOrigin !== '') await app.register(cors, { origin: corsOrigin })
    app.post('/own', () => 'own')
    if (plugin === 'relay') await app.register(relay, { peer, channel: 'main', chaincodes: ['bank'], ...sites })
    else await app.register(restApi, { peer, identify: () => identity, ...sites })
    const route = plugin === 'relay' ? '/evaluate' : '/channels/main/chaincodes/bank/submit/close'
    return async (headers: Record<string, string>, url = route): Promise<boolean> => {
      const { statusCode, body } = await app.inject({ method: 'POST', url, headers })
      expect(statusCode).not.toBe(404)
      return statusCode === 403 && body.includes('REST_BAD_ORIGIN')
    }
  }

  it("refuse another site's origin and host, and leave the application's own routes alone", async () => {
    const refuses = await mount({})
    expect([await refuses({ origin: OTHER }), await refuses({ host: 'other.test', origin: OTHER })]).toEqual([true, true])
    expect(await refuses({ host: 'localhost:3000', origin: 'http://localhost:3000' })).toBe(false)
    expect(await refuses({ origin: OTHER }, '/own')).toBe(false)
  })

  it('accept the hosts and origins of the options', async () => {
    const refuses = await mount({ hosts: ['shop.example.com'], origins: [OTHER] })
    expect(await refuses({ host: 'shop.example.com', origin: OTHER })).toBe(false)
  })

  it('accept any host on a network, unless the hosts are listed', async () => {
    const [open, listed] = [await mount({}, { listenHost: '0.0.0.0' }), await mount({ hosts: [] }, { listenHost: '0.0.0.0' })]
    const host = 'shop.example.com'
    expect([await open({ host }), await open({ host, origin: OTHER }), await listed({ host })]).toEqual([false, true, true])
  })

  it("follow the application's CORS, whose wildcard does not cover cookies", async () => {
    const [named, wildcard] = [await mount({}, { corsOrigin: OTHER }), await mount({}, { corsOrigin: '*' })]
    const headers = { origin: OTHER, cookie: 'session=1' }
    expect([await named(headers), await wildcard({ origin: OTHER }), await wildcard(headers)]).toEqual([false, false, true])
  })

  it('reject a string in place of a list', async () => {
    await expect(mount({ origins: OTHER as never })).rejects.toMatchObject({ code: 'REST_BAD_OPTIONS' })
  })
})

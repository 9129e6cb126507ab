import { once } from 'node:events'
import { mkdtemp, rm } from 'node:fs/promises'
import { createServer } from 'node:http'
import { type AddressInfo, connect } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { silentLogger } from '@heddle/api/utilities'
import { describe, expect, it } from 'vitest'
import { GrpcChannel } from '../../client/src/grpc/grpc-channel.ts'
import { proxyFor } from '../../client/src/grpc/proxy.ts'
import { GrpcServer } from '../src/grpc/server.ts'
import { TlsFolder } from '../src/tls/tls-folder.ts'

describe('proxyFor', () => {
  it.each(['grpc_proxy', 'https_proxy', 'HTTPS_PROXY', 'http_proxy', 'HTTP_PROXY'])('reads %s', async (variable) => {
    const expected = { address: 'proxy:3128', variable }
    expect(await proxyFor('10.0.0.1:7051', { [variable]: 'http://proxy:3128' })).toEqual(expected)
    expect(await proxyFor('10.0.0.1:7051', { [variable]: 'proxy:3128' })).toEqual(expected)
  })

  it.each(['localhost', 'LOCALHOST', 'peer.localhost', '127.0.0.1', '127.8.9.1', '127.1', '[::1]', '0.0.0.0'])(
    'never applies to %s',
    async (host) => expect(await proxyFor(`${host}:7051`, { https_proxy: 'socks5://proxy' })).toBeUndefined(),
  )

  it.each([
    ['*', 'peer.bank.invalid', true],
    ['other, .bank.invalid', 'peer.bank.invalid', true],
    ['*.BANK.invalid', 'peer.bank.invalid', true],
    ['peer.bank.invalid:7051', 'peer.bank.invalid', true],
    ['peer.bank.invalid:7052', 'peer.bank.invalid', false],
    ['ank.invalid,,', 'peer.bank.invalid', false],
    ['10.0.0.0/8', '10.1.2.3', true],
    ['10.1.2.3', '10.1.2.3', true],
    ['10.0.0.0/16,10.0.0.0/99,10.0.0.0/x', '10.1.2.3', false],
    ['fd00::/8', '[fd00::1]', true],
    ['[fd00::1]:7051', '[fd00::1]', true],
  ])('with no_proxy=%s, connects to %s directly: %s', async (no_proxy, host, isDirect) => {
    expect((await proxyFor(`${host}:7051`, { https_proxy: 'proxy', no_proxy })) === undefined).toBe(isDirect)
  })

  it('refuses another kind of proxy, without showing its password', async () => {
    const error = await proxyFor('10.0.0.1:7051', { https_proxy: 'socks5://user:secret@proxy' }).catch((error) => error)
    expect(error).toMatchObject({ code: 'CONNECT_BAD_ARGUMENT', message: expect.stringMatching(/^https_proxy.*no_proxy/) })
    expect(JSON.stringify([error.message, error.data])).not.toContain('secret')
  })
})

it.each(['TLS', 'plain text'])('tunnels %s through a proxy, and names it and the peer in errors', async (security) => {
  const folder = await mkdtemp(join(tmpdir(), 'heddle-proxy-'))
  const tls = await (await TlsFolder.open(folder, 'peer', 'org1')).certificateOf('peer', ['peer.invalid'])
  await rm(folder, { recursive: true })
  const methods = { '/test/Echo': { kind: 'unary', handle: async (request: Uint8Array) => request } } as const
  const peer = await GrpcServer.listen({
    host: '127.0.0.1',
    port: 0,
    methods,
    logger: silentLogger,
    ...(security === 'TLS' && { tls }),
  })
  await using _ = { [Symbol.asyncDispose]: () => peer.stop() }
  const proxy = createServer().on('connect', ({ url, headers }, front) => {
    if (headers['proxy-authorization'] !== `Basic ${btoa('user:p@ss')}` || url !== 'peer.invalid:7051')
      return void front.end('HTTP/1.1 407 Proxy Authentication Required\r\n\r\n')
    const back = connect(peer.port, '127.0.0.1')
    front.write('HTTP/1.1 200 Connection established\r\n\r\n')
    for (const socket of [front, back])
      socket.on('error', () => {}).on('close', () => [front, back].map((each) => each.destroy()))
    front.pipe(back).pipe(front)
  })
  await once(proxy.listen(0, '127.0.0.1'), 'listening')
  const at = `127.0.0.1:${(proxy.address() as AddressInfo).port}`
  const call = async (password: string) => {
    const address = 'peer.invalid:7051'
    const channel = new GrpcChannel({
      name: 'peer',
      address,
      tls: security === 'TLS' ? { roots: Buffer.from(tls.authority!), serverName: 'peer.invalid', verify: {} } : undefined,
      proxy: await proxyFor(address, { HTTPS_PROXY: `http://user:${password}@${at}` }),
    })
    return channel
      .unary('/test/Echo', Buffer.from('hello'), 300_000)
      .then(String, String)
      .finally(() => channel.destroy())
  }
  const route = `peer.invalid:7051 through the proxy ${at} of HTTPS_PROXY`
  expect(await call('p%40ss')).toBe('hello')
  expect(await call('wrong')).toMatch(new RegExp(`${route}.*407 Proxy Authentication Required`))
  proxy.close()
  expect(await call('p%40ss')).toMatch(new RegExp(`${route}.*ECONNREFUSED`))
})

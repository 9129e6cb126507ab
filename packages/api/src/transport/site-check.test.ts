import type { IncomingHttpHeaders } from 'node:http'
import { Socket } from 'node:net'
import { hostname } from 'node:os'
import { expect, it } from 'vitest'
import { type AllowedSites, foreignSite } from './site-check.ts'

const check = (headers: IncomingHttpHeaders, sites: Partial<AllowedSites> = {}) =>
  foreignSite(
    { headers, socket: new Socket() },
    { hosts: ['Ledger.example.com'], origins: ['https://app.example.com'], hostSetting: 'hosts', ...sites },
  )

it.each([
  '127.0.0.1:80',
  '[::1]:80',
  '10.1.2.3',
  'LOCALHOST:1',
  'peer.localhost',
  'ledger.example.com.:443',
  hostname(),
  undefined,
])('accepts the host %s', (host) => expect(check({ host })).toBeUndefined())

it.each(['other.test', 'localhost.other.test', 'notlocalhost', '127.0.0.1.other.test:80', 'ledger.example.com.other.test', ''])(
  'refuses the host "%s", also if the origin matches it',
  (host) => {
    expect(check({ host, origin: `http://${host}`, 'sec-fetch-site': 'same-origin' })).toMatch(/host .*; add it to hosts$/)
    expect(check({ host }, { hosts: 'any' })).toBeUndefined()
  },
)

it('accepts its own pages, also through a proxy, and those of listed sites', () => {
  expect(check({ host: 'localhost:80', origin: 'https://app.example.com' })).toBeUndefined()
  expect(check({ host: 'localhost:3000', origin: 'http://localhost:3000' })).toBeUndefined()
  expect(check({ host: '127.0.0.1:3000', origin: 'https://shop.example.com', 'sec-fetch-site': 'same-origin' })).toBeUndefined()
})

it.each(['http://other.test', 'http://localhost:3001', 'null', ''])('refuses the origin "%s"', (origin) => {
  expect(check({ host: 'localhost:3000', origin, 'sec-fetch-site': 'same-site' }, { hosts: 'any' })).toMatch(
    /add the site to origins$/,
  )
})

it('refuses every page if the server has none', () => {
  expect(check({ host: 'other.test', origin: 'http://other.test' }, { hosts: 'any', origins: 'none' })).toMatch(
    /may not call this server$/,
  )
})

import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createNetwork, pinoLogger } from '@heddle/sdk'
import { standardError } from '@heddle/sdk/host'
import { expect, it, onTestFinished, vi } from 'vitest'
import { text } from '../support/network/asset.fixture.ts'

const SECRET = 'hunter2'
const SOURCE = `export default { async invoke(stub) {
  const { fcn, params: [first, bookmark] } = stub.getFunctionAndParameters()
  if (fcn === 'put') return stub.putState(first, stub.getTransient().get('value'))
  const parse = async () => JSON.parse(Buffer.from(await stub.getState(first)).toString())
  if (fcn === 'parse') return parse()
  if (fcn === 'stray') return parse().catch((error) => void Promise.reject(error))
  try {
    for await (const _ of stub.getQueryResultWithPagination(first, 10, bookmark));
    return Buffer.from('answered')
  } catch (error) {
    return Buffer.from(error.code)
  }
} }`

it.each(['inline', 'worker', 'sandbox'])('%s chaincode handles bad queries, and no log has a stored value', async (runtime) => {
  const folder = mkdtempSync(join(tmpdir(), 'heddle-bad-queries-'))
  onTestFinished(() => rmSync(folder, { recursive: true }))
  const module = join(folder, 'index.mjs')
  writeFileSync(module, SOURCE)
  let log = ''
  const write = (line: unknown): boolean => {
    log += line
    return true
  }
  const stderr = vi.spyOn(standardError, 'write').mockImplementation(write)
  onTestFinished(() => stderr.mockRestore())
  await using network = await createNetwork({
    base: import.meta.url,
    organizations: ['Org1'],
    chaincodes: { shop: { module, runtime } },
    logger: await pinoLogger({ level: 'trace', destination: { write } }),
  })
  const contract = network.gateway('Org1').contract('shop')
  await contract.submit('put', 'broken', { transient: { value: `{"a":${SECRET}}` } })
  await contract.submit('put', 'long', { transient: { value: JSON.stringify({ a: SECRET.repeat(10_000) }) } })

  const search = async (a: unknown, bookmark = '') =>
    text(await contract.evaluate('search', JSON.stringify({ selector: { a } }), bookmark))
  expect(await search({ $regex: 'tea (green' })).toBe('QUERY_MALFORMED')
  expect(await search({ $regex: '.{900}x' })).toBe('QUERY_TOO_EXPENSIVE')
  expect(await search('tea', 'stale')).toBe('QUERY_BAD_BOOKMARK')
  expect(await search('tea')).toBe('answered')

  await expect(contract.evaluate('parse', 'broken')).rejects.toMatchObject({ code: 'EVALUATE_REFUSED' })
  // Inline, an unhandled rejection belongs to the host process.
  if (runtime === 'worker') {
    await contract.evaluate('stray', 'broken')
    await vi.waitFor(() => expect(log).toContain('unhandled rejection: SyntaxError'))
  }
  expect(log).toContain('a rich query has no index')
  expect(log).not.toContain(SECRET)
})

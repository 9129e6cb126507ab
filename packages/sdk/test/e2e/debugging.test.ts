import { createNetwork, defineChaincode, type NetworkOptions, resolveConfig } from '@heddle/sdk'
import { afterAll, describe, expect, it, vi } from 'vitest'

let count = 0
const careless = defineChaincode({
  now: (stub) => stub.putState('k', String(Date.now())),
  year: () => new Date().getFullYear(),
  before: () => Date.now() < performance.timeOrigin + 3e10,
  after: () => Date.now() > performance.timeOrigin - 3e10,
  rarely: (stub) => (Math.random() < 0.0001 ? stub.putState('k', 'lucky') : undefined),
  event: (stub) => stub.setEvent('e', String(Math.random())),
  uuid: (stub) => stub.getState(crypto.randomUUID()),
  count: () => ++count,
  async harmless(stub) {
    const started = Date.now()
    await new Promise((resolve) => setTimeout(resolve, 1))
    await Promise.all(
      ['a', 'b'].sort(() => Math.random() - 0.5).map((key) => stub.putState(key, stub.getDateTimestamp().toJSON())),
    )
    console.log(Date.now() - started)
  },
  async fail(stub, times) {
    for (let i = 0; i < Number(times); i++) await stub.getState('absent')
    await stub.putState('k', 'public')
    await stub.putPrivateData('_implicit_org_Org1MSP', 'p', 'SECRET')
    throw new Error('no')
  },
  async misleading(stub) {
    await stub.putState('k', 'v')
    await stub.getState('k')
    stub.setEvent('a')
    stub.setEvent('b')
  },
  async relay(stub) {
    await stub.invokeChaincode('careless', ['optional', 'SECRET'], '')
    throw new Error('no')
  },
  swallow: (stub) => stub.invokeChaincode('careless', ['now'], '').then(String, () => 'ignored'),
  day: (stub) => stub.getDateTimestamp().getDate(),
  midnight: () => new Date(2030, 0, 1).toISOString(),
  parsed: () => Date.parse('2030-01-01T00:00'),
  text: (stub) => stub.putState('k', `${stub.getDateTimestamp()}`),
  zoned: (stub) => stub.getDateTimestamp().toLocaleString('en-US'),
  summer: () => new Date(2030, 0).getTimezoneOffset() - new Date(2030, 6).getTimezoneOffset(),
  amount: () => (1234.5).toLocaleString(),
  sorted: () => ['z', 'ä'].sort((a, b) => a.localeCompare(b)),
  lower: () => 'I'.toLocaleLowerCase(),
  collated: () => new Intl.Collator().compare('a', 'A'),
  explicit: (stub) => [
    stub.getDateTimestamp().toLocaleString('de-DE', { timeZone: 'Asia/Tokyo' }),
    stub.getDateTimestamp().getUTCDate(),
    new Date('2030-01-01'),
    new Date(2030, 0, 1).getDate(),
    new Intl.NumberFormat('en-US').format(1234.5),
    'a'.localeCompare('b'),
  ],
  isDate: () => new Date(0).constructor === Date,
  optional: (_stub, needed, other = 'default') => `${needed} ${other}`,
})
const options = { organizations: ['Org1'], chaincodes: { careless: { chaincode: careless } } } satisfies NetworkOptions
const network = await createNetwork(options)
afterAll(() => network.stop())
const contract = network.gateway('Org1').contract('careless')
const failure = (call: Promise<unknown>) =>
  call.then(
    () => expect.unreachable(),
    (error) => error,
  )

describe('a test network with one endorser', () => {
  it.each([
    ['now', /calls Date\.now\(\) at \S+debugging\.test\.ts:6:/],
    ['year', /calls new Date\(\) at \S+debugging\.test\.ts:7:/],
    ['before', /returned true, and another false/],
    ['after', /returned true, and another false/],
    ['rarely', /putState\("k", lucky\).*Math\.random\(\)/],
    ['event', /setEvent/],
    ['uuid', /only one of two runs called getState.*debugging\.test\.ts:12:/],
    ['swallow', /'now' of chaincode careless is not deterministic/],
    ['count', /a variable that outlives the call/],
  ])('refuses %s at the first call', async (name, message) => {
    await expect(contract.submit(name)).rejects.toMatchObject({
      code: 'ENDORSERS_DISAGREE',
      message: expect.stringMatching(message),
    })
  })

  it('accepts a clock and random numbers that do not reach the result, and leaves other code alone', async () => {
    const globals = [Date, Date.now, Math.random]
    const years = new Set<number>()
    using log = vi.spyOn(console, 'log').mockImplementation(() => {})
    const timer = setInterval(() => years.add(Math.round((Date.now() - performance.timeOrigin) / 3e10)), 1)
    await contract.submit('harmless').finally(() => clearInterval(timer))
    expect([...years]).toEqual([0])
    expect(log).toHaveBeenCalledOnce()
    expect([Date, Date.now, Math.random]).toEqual(globals)
  })

  it.each(['day', 'midnight', 'parsed', 'text', 'zoned', 'summer', 'amount', 'sorted', 'lower', 'collated'])(
    "refuses %s, which depends on the machine's time zone or locale",
    (name) => expect(contract.submit(name)).rejects.toThrow(/debugging\.test\.ts:\d+:\d+; use the UTC methods/),
  )

  it('accepts a result that is the same in every time zone and locale', async () => {
    expect(String(await contract.submit('explicit'))).toContain('1,234.5')
  })

  it('keeps the constructor of dates', async () => {
    expect(String(await contract.submit('isDate'))).toBe('true')
  })

  it('does not trace the values that pass between chaincodes', async () => {
    const trace = JSON.stringify((await failure(contract.submit('relay'))).data.trace)
    expect(trace).toContain('optional')
    expect(trace).not.toContain('SECRET')
  })

  it('does not check queries', async () => {
    expect(Number(await contract.evaluate('count'))).toBe(count)
  })

  it('warns once about a read after a write, and about a second event', async () => {
    using warn = vi.spyOn(process, 'emitWarning').mockImplementation(() => {})
    await contract.submit('misleading')
    const line = expect.stringContaining('debugging.test.ts:')
    expect(warn.mock.calls).toMatchObject([
      [line, { code: 'HEDDLE_READ_AFTER_WRITE' }],
      [line, { code: 'HEDDLE_EVENT_REPLACED' }],
    ])
  })

  it.each(['submit', 'evaluate', 'submitAsync'] as const)('gives a failed %s its caller and a bounded trace', async (step) => {
    const applicationCode = () => contract[step]('fail', '60')
    const { stack, data } = await failure(applicationCode())
    expect(stack).toMatch(
      /applicationCode[\s\S]+The chaincode threw:\n +at .*fail[\s\S]+61\. putState\("k", public\)\n +from \S+debugging/,
    )
    expect(data.trace.omitted).toBe(12)
    expect(data.trace.calls.at(-1).call).toBe('putState("p", <6 private bytes>) in "_implicit_org_Org1MSP"')
  })

  it('refuses missing arguments, except those with a default', async () => {
    await expect(contract.submit('optional')).rejects.toThrow("'optional' needs 1 argument, but got 0")
    expect(String(await contract.submit('optional', 'a'))).toBe('a default')
  })
})

it('neither checks nor traces without `debug`, which is the default with a file or a data folder', async () => {
  const off = { traces: false, determinism: false }
  expect(resolveConfig({ organizations: ['Org1'], storage: 'memory' }, { from: 'file', base: import.meta.url }).debug).toEqual(
    off,
  )
  expect(resolveConfig({ ...options, storage: { folder: 'data' } }, { from: 'code', base: undefined }).debug).toEqual(off)
  await using plain = await createNetwork({ ...options, debug: false })
  const unchecked = plain.gateway('Org1').contract('careless')
  await unchecked.submit('now')
  expect((await failure(unchecked.submit('fail', '0'))).data).not.toHaveProperty('trace')
})

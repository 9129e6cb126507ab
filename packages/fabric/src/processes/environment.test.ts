import { afterEach, expect, it, vi } from 'vitest'
import { buildEnvironment, chaincodeEnvironment } from './environment.ts'
import type { ProcessOptions } from './options.ts'

afterEach(() => void vi.unstubAllEnvs())

it("gives chaincode and its builds a fixed time zone and locale instead of the machine's", () => {
  for (const name of ['LANG', 'LC_ALL']) vi.stubEnv(name, 'de_DE.UTF-8')
  vi.stubEnv('TZ', 'Asia/Tokyo')
  const builds = [true, false].map((development) => buildEnvironment({ development, env: {} } as ProcessOptions, undefined))
  for (const { TZ, LANG, LC_ALL } of [chaincodeEnvironment('id', 'Org1MSP'), ...builds])
    expect([TZ, LANG, LC_ALL]).toEqual(['UTC', 'C.UTF-8', undefined])
})

// @module-tag extended
// Every way of renewing certificates, for an organization from cryptogen and under wrong clocks.

import { X509Certificate } from 'node:crypto'
import { globSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { serveConfigured } from '@heddle/fabric'
import { newKeyFor, presentedCertificate } from '@heddle/identity-x509'
import { pinoLogger, prepareNetwork, resolveConfig, startNetwork, systemClock } from '@heddle/sdk'
import { adoptMspFolder } from '@heddle/sdk/admin'
import { hostOf, openStoredCas } from '@heddle/sdk/host'
import { freePorts } from '@heddle/testkit'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'

const DAY_MS = 86_400_000
const [PEER, ORDERER] = ['peer0.org1', 'orderer0.orderer']

let root: string
let days: number
beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), 'heddle-renewal-'))
  days = 0
})
afterEach(() => rmSync(root, { recursive: true }))

/** It is `days` ahead, and checks certificates a hundred times as often. */
const clock: typeof systemClock = {
  ...systemClock,
  now: () => Date.now() + days * DAY_MS,
  setTimer: (delay, ...rest) => systemClock.setTimer(delay === 10_000 ? 100 : delay, ...rest),
}

async function configure(hasService = false) {
  const [ca, ...at] = (await freePorts(5)).map((port) => `127.0.0.1:${port}`)
  const definition = {
    organizations: [{ name: 'Org1', clients: ['user1'], ...(hasService && { ca: ca! }) }],
    nodes: { [PEER]: at[0]!, [ORDERER]: at[1]! },
    services: { [PEER]: at[2]!, [ORDERER]: at[3]! },
    storage: { folder: join(root, 'data') },
    log: { level: 'silent' as const },
  }
  return resolveConfig(definition, { from: 'code', base: import.meta.url })
}

type Config = Awaited<ReturnType<typeof configure>>

/** Runs nodes until their renewals have ended, and then `meanwhile`. */
async function run(config: Config, only?: string[], meanwhile?: () => Promise<unknown>): Promise<void> {
  await using network = await startNetwork(config, { clock, ...(only && { only }) })
  await using _ = await serveConfigured(network)
  await hostOf(network).certificates!.settled()
  await meanwhile?.()
}

/** Returns the certificates of members in the data folder, by their folder. */
function certificates(pattern = '**'): Record<string, string> {
  const files = globSync([`${pattern}/signcerts/*`, `${pattern}/{server,client}.crt`], { cwd: join(root, 'data') })
  return Object.fromEntries(files.map((file) => [dirname(file), readFileSync(join(root, 'data', file), 'utf8')]))
}

function notValidNow(pattern?: string): string[] {
  const isValid = ({ validFrom, validTo }: X509Certificate) =>
    Date.parse(validFrom) <= clock.now() && clock.now() <= Date.parse(validTo)
  return Object.entries(certificates(pattern)).flatMap(([path, pem]) => (isValid(new X509Certificate(pem)) ? [] : path))
}

describe('the members of an organization from cryptogen remain the same owners', () => {
  async function adopt(hasService?: boolean): Promise<Config> {
    const { files } = JSON.parse(readFileSync(new URL('msp-folders.json', import.meta.url), 'utf8'))
    for (const [path, text] of Object.entries<string>(files)) {
      mkdirSync(dirname(join(root, path)), { recursive: true })
      writeFileSync(join(root, path), text)
    }
    const config = await configure(hasService)
    await adoptMspFolder(config, join(root, 'cryptogen'), 'Org1')
    await prepareNetwork(config)
    return config
  }

  /** Returns the folders of Org1 whose certificates a step has replaced. */
  async function renewedBy(step: () => Promise<unknown>): Promise<string[]> {
    const before = certificates()
    await step()
    const changed = Object.entries(certificates()).filter(([path, pem]) => path in before && before[path] !== pem)
    expect(changed.filter(([path, pem]) => !presentedCertificate(pem).hasSameOwner(before[path]!))).toEqual([])
    return changed
      .flatMap(([path]) => (path.includes('org1') ? path.replace(/.*\/(\w+)[@.].*\/(msp|tls).*/, '$1 $2') : []))
      .sort()
  }

  it.each<[string, (config: Config) => Promise<void>, string[]]>([
    [
      'a start in one process',
      (config) => run(config),
      ['Admin msp', 'Admin tls', 'User1 msp', 'peer0 msp', 'peer0 msp', 'peer0 tls'],
    ],
    ['a start of one node', (config) => run(config, [PEER]), ['Admin msp', 'User1 msp', 'peer0 msp', 'peer0 tls']],
    [
      'preparing',
      (config) => prepareNetwork(config, { clock }),
      ['Admin msp', 'Admin tls', 'User1 msp', 'peer0 msp', 'peer0 tls'],
    ],
  ])('through %s', async (_, step, expected) => {
    const config = await adopt()
    const { notAfter } = presentedCertificate(certificates()[`nodes/${PEER}/msp/signcerts`]!)
    days = (notAfter - Date.now()) / DAY_MS - 100
    // cryptogen's certificates end with those of its CAs, so there are no longer ones before these are renewed.
    const authorities = await openStoredCas(config)
    await authorities.get('Org1').renewAuthority()
    await authorities.release()
    expect(await renewedBy(() => step(config))).toEqual(expected)
  })

  it('when its ten-year certificates are due, although new ones end sooner', async () => {
    const config = await adopt()
    const { notAfter } = presentedCertificate(certificates()[`nodes/${PEER}/msp/signcerts`]!)
    days = (notAfter - Date.now()) / DAY_MS - 3 * 365
    const renew = () => renewedBy(() => run(config, [PEER]))
    expect(await renew()).toContain('peer0 msp')
    expect(await renew()).toEqual([])
  })

  it('through the commands of the CA', async () => {
    const authorities = await openStoredCas(await adopt())
    try {
      const ca = authorities.get('Org1')
      expect(await renewedBy(() => ca.renew('user1').then(() => ca.renew(PEER)))).toEqual(['User1 msp', 'peer0 msp'])
      const { certificate } = ca.members.find(({ name }) => name === 'user1')!
      const isSame = async (options = {}) =>
        presentedCertificate((await ca.certify('user1', newKeyFor('user1').request, options)).certificate).hasSameOwner(
          certificate,
        )
      expect([await isSame(), await isSame({ role: 'admin' })]).toEqual([true, false])
    } finally {
      await authorities.release()
    }
  })

  it('through the CA service', async () => {
    const config = await adopt(true)
    const authorities = await openStoredCas(config)
    // Unlike cryptogen's certificate, the new one lasts only a year.
    await authorities.get('Org1').renew(PEER)
    await authorities.release()
    rmSync(join(root, 'data/nodes', PEER, 'msp'), { recursive: true })
    await prepareNetwork(config)
    const lasting = {
      ...config,
      certificateAuthority: { ...config.certificateAuthority, options: { lifetimes: { member: 700, tls: 700 } } },
    }
    await using _ = await startNetwork(lasting, { only: ['ca.org1'] })
    rmSync(join(root, 'data/organizations/peerOrganizations/org1/tlsca'), { recursive: true })
    days = 300
    expect(await renewedBy(() => run(config, [PEER]))).toEqual(['peer0 msp', 'peer0 tls'])
  })
})

describe('one start under a wrong clock', () => {
  /** Returns a network that is three years old, and whose certificates are new. */
  async function established(only: string[] | undefined): Promise<Config> {
    const config = await configure()
    for (days of [-3 * 365, 0]) {
      await prepareNetwork(config, { clock })
      await run(config, only)
    }
    return config
  }

  describe.each([
    ['in one process', undefined, '**'],
    // A node has its own folder, and no longer uses the first certificate in that of its organization.
    ['in separate processes', [PEER, ORDERER], '{nodes/*/msp,organizations/**/tls,organizations/*/*/users/*/msp}'],
  ])('%s', (_, only, inUse) => {
    it.each([300, 11 * 365, -2 * 365])('is undone by the next start if it was off by %i days', async (wrong) => {
      const config = await established(only)
      days = wrong
      await run(config, only)
      days = 0
      expect(notValidNow(inUse)).not.toEqual([])
      await run(config, only)
      expect(notValidNow(inUse)).toEqual([])
    })

    it.each([20 * 365, -5 * 365])('changes nothing if the CA is not valid %i days from now', async (wrong) => {
      const config = await established(only)
      const before = certificates()
      days = wrong
      const outcome = await run(config, only).catch(({ code }) => code)
      expect(outcome).toBe(wrong > 0 ? 'CA_EXPIRED' : undefined)
      expect(certificates()).toEqual(before)
    })

    it.each([300, -2 * 365])(
      'is undone while the nodes run, once a clock that was off by %i days is corrected',
      async (wrong) => {
        const config = await established(only)
        days = wrong
        await run(config, only, () => {
          days = 0
          // The administrator's TLS certificate is renewed by the command that uses it.
          return expect.poll(() => notValidNow(inUse).filter((path) => !/Admin.*tls|^nodes.*tls/.test(path))).toEqual([])
        })
      },
    )
  })

  it('that created the CAs makes the next start say what to do', async () => {
    const config = await configure()
    days = 300
    await run(config)
    days = 0
    const lines: string[] = []
    const logger = await pinoLogger({ level: 'error', destination: { write: (line) => void lines.push(line) } })
    await using network = await startNetwork(config, { clock, logger })
    await hostOf(network).certificates!.settled()
    expect(lines.join()).toMatch(/if it is right, create the organization again; .*Recover from a wrong clock/)
  })

  it('that created the CAs is undone for TLS by renewing them', async () => {
    const config = await configure()
    days = 300
    await run(config)
    days = 0
    const authorities = await openStoredCas(config)
    for (const name of ['Org1', 'Orderer']) await authorities.get(name).renewAuthority()
    await authorities.release()
    expect(notValidNow('**/tls')).not.toEqual([])
    await run(config)
    expect(notValidNow('**/tls')).toEqual([])
  })

  it('is undone by preparing the network, which then changes nothing more', async () => {
    const config = await established(undefined)
    days = 300
    await run(config)
    days = 0
    await prepareNetwork(config)
    expect(notValidNow('{nodes,organizations/*/*/users}/**')).toEqual([])
    const repaired = certificates()
    await prepareNetwork(config)
    expect(certificates()).toEqual(repaired)
  })
})

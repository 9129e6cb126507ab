import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import process from 'node:process'
import { FabricMSPConfig, MSPConfig } from '@heddle/api/model'
import { serveConfigured } from '@heddle/fabric'
import { loadConfigFile, startNetwork } from '@heddle/sdk'
import { freePorts } from '@heddle/testkit'
import { expect, it, onTestFinished } from 'vitest'
import { run } from '../src/program.ts'

async function heddle(...args: string[]) {
  const printed: string[] = []
  const print = (text: unknown) => void printed.push(String(text))
  const returned = await run(args, { print, log: print, json: (value) => print(JSON.stringify(value)) })
  const status = returned || Number(process.exitCode ?? 0)
  process.exitCode = undefined
  return { status, out: printed.join('') }
}

it('status reports a change that the member did not sign, with the command that accepts it', { timeout: 120_000 }, async () => {
  const folder = await mkdtemp(join(tmpdir(), 'heddle-msp-changes-'))
  onTestFinished(() => rm(folder, { recursive: true }))
  const file = join(folder, 'network.yaml')
  const services = { 'peer0.org2': `127.0.0.1:${(await freePorts(1))[0]}` }
  const organizations = ['Org1', 'Org2', 'Org3']
  await writeFile(file, JSON.stringify({ organizations, storage: { folder: './data' }, services, log: { level: 'silent' } }))
  await using network = await startNetwork(await loadConfigFile(file))
  await using _served = await serveConfigured(network)
  const status = (...options: string[]) => heddle('status', '--peer', 'peer0.org2', '--config', file, ...options)
  expect(await status()).toMatchObject({ status: 0 })

  await network.channel('main').update(
    (config) => {
      const { groups } = config.channelGroup!.groups.get('Application')!
      const mspValue = (name: string) => groups.get(name)!.values.get('MSP')!
      const mspOf = (name: string) => FabricMSPConfig.decode(MSPConfig.decode(mspValue(name).value).config)
      const rootCerts = [...mspOf('Org3').rootCerts, ...mspOf('Org1').rootCerts]
      mspValue('Org3').value = MSPConfig.encode({ config: FabricMSPConfig.encode({ ...mspOf('Org3'), rootCerts }) })
      groups.set('Replaced', groups.get('Org3')!).delete('Org3')
      return config
    },
    { signedBy: ['Org1', 'Org2'] },
  )
  const reported = await status()
  expect(reported).toMatchObject({
    status: 1,
    out: expect.stringContaining('problem: peer0.org2: a change of Org3MSP (rootCerts)'),
  })
  expect(JSON.parse((await status('--json')).out)).toMatchObject({ healthy: false, findings: [{ kind: 'msp_changed' }] })
  const command = /`heddle (private-data accept .*)`/.exec(reported.out)![1]!.split(' ')

  expect(await heddle(...command, '--as', 'client')).toMatchObject({ status: 1, out: expect.stringContaining('access denied') })
  expect((await heddle(...command.with(2, 'ab'))).out).toContain('PRIVATE_DATA_UNKNOWN_MSP_CHANGE')
  expect(await heddle(...command)).toMatchObject({
    status: 0,
    out: expect.stringContaining('trusts the current definition of Org3MSP'),
  })
  expect(await status()).toMatchObject({ status: 0 })
})

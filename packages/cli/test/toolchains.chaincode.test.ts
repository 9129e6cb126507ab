// Go and Java chaincode, built with the real toolchains. It needs Go, a JDK and Maven.
import { execFile } from 'node:child_process'
import { chmod, cp, mkdir, readdir, readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import process from 'node:process'
import { promisify } from 'node:util'
import { freePorts } from '@heddle/testkit'
import { describe, expect, it, vi } from 'vitest'
import { DevFolder } from './dev.fixture.ts'

// A first build downloads and compiles all dependencies.
vi.setConfig({ testTimeout: 1_200_000 })

async function withProject(language: 'go' | 'java'): Promise<DevFolder> {
  const folder = await DevFolder.make()
  await cp(join(import.meta.dirname, 'projects', language), join(folder.path, 'store'), { recursive: true })
  return folder
}

async function editGo(folder: DevFolder, from: string, to: string): Promise<void> {
  const file = join(folder.path, 'store', 'main.go')
  await writeFile(file, (await readFile(file, 'utf8')).replace(from, to))
}

/** A process that has ended but whose status no parent has collected yet counts as ended. */
async function isRunning(pid: string): Promise<boolean> {
  const { stdout } = await promisify(execFile)('ps', ['-o', 'stat=', '-p', pid]).catch(() => ({ stdout: 'Z' }))
  return !stdout.trim().startsWith('Z')
}

/** Writes a network.yaml with one peer. */
async function configure(folder: DevFolder, more: object): Promise<void> {
  const [peer, orderer] = await freePorts(2)
  const services = { 'peer0.org1': `127.0.0.1:${peer}`, 'orderer0.orderer': `127.0.0.1:${orderer}` }
  await writeFile(join(folder.path, 'network.yaml'), JSON.stringify({ organizations: ['Org1'], services, ...more }))
}

async function deploy(folder: DevFolder, file: string, version: string): Promise<void> {
  const packageId = await folder.heddle('chaincode', 'install', file)
  await folder.heddle('chaincode', 'approve', 'store', '--chaincode-version', version, '--package-id', packageId)
  await folder.heddle('chaincode', 'commit', 'store', '--chaincode-version', version)
}

describe('Go chaincode', () => {
  it('runs in heddle dev, is restarted and rebuilt, and ends with its peer', async () => {
    await using folder = await withProject('go')
    const query = (...args: string[]) => folder.heddle('query', 'store', ...args)
    const dev = folder.start(['dev', 'store', '--any-ports'])
    await dev.next('ready')
    await folder.heddle('submit', 'store', 'put', 'a', 'one')
    expect(await query('get', 'a', '--organization', 'Org2')).toBe('one')
    for (const mspId of ['Org1MSP', 'Org2MSP']) await expect.poll(dev.stderr).toContain(`[store ${mspId}] storing a\n`)

    const first = await query('pid')
    await expect(query('panic')).rejects.toThrow('process of chaincode store')
    expect(await query('pid')).not.toBe(first)

    await editGo(folder, '"first"', 'missing')
    expect(await dev.next('failed')).toMatchObject({ message: expect.stringMatching(/main\.go:\d+:\d+: undefined: missing/) })
    expect(await query('version')).toBe('first')
    await editGo(folder, 'missing', '"second"')
    await dev.next('deployed')
    expect(await query('version')).toBe('second')

    const last = await query('pid')
    expect(await isRunning(last)).toBe(true)
    dev.stop('SIGKILL')
    await expect.poll(() => isRunning(last)).toBe(false)
  })

  it('needs the opt-in and the toolchain in network.yaml', async () => {
    await using folder = await withProject('go')
    const chaincodes = { store: { project: './store' } }
    await configure(folder, { chaincodes })
    await expect(folder.heddle('up')).rejects.toThrow(/Go chaincode runs unconfined.*processChaincode\.options\.unconfined/s)
    await configure(folder, { chaincodes, processChaincode: { options: { unconfined: true, env: { PATH: folder.path } } } })
    await expect(folder.heddle('up')).rejects.toThrow('go was not found; install it')
  })

  it('is installed, upgraded, and started again without a build', async () => {
    await using folder = await withProject('go')
    const query = (...args: string[]) => folder.heddle('query', 'store', ...args)
    const pack = (label: string) => folder.heddle('chaincode', 'package', 'store', '--label', label)
    await configure(folder, { processChaincode: { options: { unconfined: true } } })
    const up = folder.start(['up'], { PEER_SECRET: 'hidden' })
    await up.next('ready')

    // The layout and metadata that `peer lifecycle chaincode package --lang golang` writes for a module.
    const staging = join(folder.path, 'staging')
    await cp(join(folder.path, 'store'), join(staging, 'src'), { recursive: true })
    await writeFile(join(staging, 'metadata.json'), '{"path":"example.com/store","type":"golang","label":"one"}')
    await promisify(execFile)('tar', ['czf', 'code.tar.gz', 'src'], { cwd: staging })
    await promisify(execFile)('tar', ['czf', '../one.tar.gz', 'metadata.json', 'code.tar.gz'], { cwd: staging })
    await deploy(folder, 'one.tar.gz', '1')
    const environment = await query('environment')
    expect(environment).toContain('CORE_PEER_LOCALMSPID=Org1MSP')
    expect(environment).not.toMatch(/PEER_SECRET|HOME/)
    const first = await query('pid')

    await editGo(folder, 'log.Fatal(', 'log.Fatal("no start");log.Fatal(')
    await pack('broken')
    await expect(folder.heddle('chaincode', 'install', 'broken.tar.gz')).rejects.toThrow(/exited with status 1:\s.*no start/)
    expect(await folder.heddle('chaincode', 'query', 'installed')).not.toContain('broken')
    expect(await query('pid')).toBe(first)

    await editGo(folder, 'log.Fatal("no start");', '')
    await editGo(folder, '"first"', '"second"')
    await pack('two')
    await deploy(folder, 'two.tar.gz', '2')
    expect(await query('version')).toBe('second')
    await expect.poll(() => isRunning(first)).toBe(false)

    up.stop()
    expect(await up.ended).toBe(0)
    await configure(folder, { processChaincode: { options: { unconfined: true, env: { PATH: folder.path } } } })
    await folder.start(['up']).next('ready')
    expect(await query('version')).toBe('second')
  })
})

it('builds Java chaincode with Maven, and runs an installed jar as a separate user if the peer is root', async () => {
  await using folder = await withProject('java')
  await configure(folder, { chaincodes: { built: { project: './store' } }, processChaincode: { options: { unconfined: true } } })
  const up = folder.start(['up'])
  await up.next('ready')
  await folder.heddle('submit', 'built', 'put', 'a', 'one')
  expect(await folder.heddle('query', 'built', 'get', 'a')).toBe('one')
  await expect.poll(up.stderr).toContain('[built Org1MSP] storing a\n')
  expect(await folder.heddle('query', 'built', 'region')).toBe('en_US Etc/UTC')
  const keystore = join(folder.path, 'data/organizations/peerOrganizations/org1/peers/peer0.org1/msp/keystore')
  const key = join(keystore, (await readdir(keystore))[0]!)
  expect(await folder.heddle('query', 'built', 'canRead', key)).toBe('true')
  up.stop()
  await up.ended

  await mkdir(join(folder.path, 'jar'))
  await cp(join(folder.path, 'store/target/chaincode.jar'), join(folder.path, 'jar/chaincode.jar'))
  await folder.heddle('chaincode', 'package', 'jar')
  await chmod(folder.path, 0o755)
  await configure(folder, { processChaincode: { options: { unconfined: true, user: 'nobody', folder: './builds' } } })
  await folder.start(['up']).next('ready')
  const deploying = deploy(folder, 'jar_1.0.tar.gz', '1')
  if (process.getuid?.() !== 0) return expect(deploying).rejects.toThrow('requires a peer that runs as root')
  await deploying
  expect(await folder.heddle('query', 'store', 'canRead', join(folder.path, 'network.yaml'))).toBe('true')
  expect(await folder.heddle('query', 'store', 'canRead', key)).toBe('false')
})

import { spawn, spawnSync } from 'node:child_process'
import { closeSync, openSync } from 'node:fs'
import { mkdir, mkdtemp, readdir, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import process from 'node:process'
import { fileURLToPath } from 'node:url'
import { errorFamily } from '@heddle/api/utilities'
import type { Command } from 'commander'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { completionScript } from '../src/completion.ts'
import { EXIT_MEANINGS } from '../src/exit.ts'
import { hintOf } from '../src/hints.ts'
import { installedNode, isSupportedVersion } from '../src/node-version.ts'
import { commandLine } from '../src/program.ts'

const root = fileURLToPath(new URL('../../..', import.meta.url))
const program = join(root, 'packages/cli/dist/main.js')
const silent = { print: () => {}, json: () => {}, log: () => {} }

function heddle(...args: string[]): { status: number | null; stdout: string; stderr: string } {
  return spawnSync(process.execPath, [program, ...args], { encoding: 'utf8' })
}

let folder: string
beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 'heddle-commands-'))
})
afterAll(() => rm(folder, { recursive: true }))

describe('every command', () => {
  const leaves = (command: Command, path: string): [string, Command][] =>
    command.commands.length === 0 ? [[path, command]] : command.commands.flatMap((each) => leaves(each, `${path} ${each.name()}`))
  const all = leaves(commandLine(silent), 'heddle')

  it.each(all)('%s has a description and an example', (path, command) => {
    let help = ''
    command.configureOutput({ writeOut: (text) => (help += text) }).outputHelp()
    expect(command.description()).not.toBe('')
    expect(help).toMatch(new RegExp(`Examples?:\\n  \\$ .*${path}`))
  })

  it.each(all.filter(([path]) => !/ completion$/.test(path)))('%s has --json', (_path, command) => {
    expect(command.options.map(({ long }) => long)).toContain('--json')
  })
})

describe('errors', () => {
  it('exits with 2 and suggests the closest match for an unknown command or option', () => {
    expect(heddle('submt')).toMatchObject({ status: 2, stderr: expect.stringContaining('Did you mean submit?') })
    expect(heddle('chaincode', 'instal')).toMatchObject({ status: 2, stderr: expect.stringContaining('Did you mean install?') })
    expect(heddle('up', '--jsn')).toMatchObject({ status: 2, stderr: expect.stringContaining('Did you mean --json?') })
    expect(heddle('help', 'chanel')).toMatchObject({ status: 2, stderr: expect.stringContaining('Did you mean channel?') })
  })

  it.each([
    [['up', '--jsn', '--json'], 'Did you mean --json?'],
    [['node', 'rebuild', '--json'], '--node'],
    [['chanel', '--json'], 'chanel'],
    [['submit', '--json'], 'chaincode'],
  ])('reports %j as invalid usage, also in JSON', (args, output) => {
    const { status, stdout } = heddle(...args)
    expect(status).toBe(2)
    expect(JSON.parse(stdout)).toMatchObject({
      error: { code: 'COMMAND_BAD_ARGUMENT', message: expect.stringContaining(output) },
    })
  })

  it("uses the catalog's explanation as the hint for an operator error", () => {
    const TestError = errorFamily('TestError', {
      TEST_LOST: { duty: 'tell-operator', meaning: 'Files were lost: restore them.' },
    })
    expect(hintOf(new TestError('TEST_LOST', 'blocks-000000 is gone'))).toBe('Files were lost: restore them.')
  })

  it.each([
    ['(none)', 'do not list Org3 under channels.main.organizations until it has joined'],
    ['Org3', 'Org3 is a member of the channel: list it under channels.main.organizations'],
  ])('suggests the next step while an organization is being added', (ledger, advice) => {
    const differences = [{ path: '/Channel/Application/Org3', configured: 'either', ledger }]
    const error = { code: 'CONFIG_DIFFERS_FROM_LEDGER', duty: 'fix-config', data: { channel: 'main', differences } }
    expect(hintOf(error)).toContain(advice)
    expect(hintOf({ ...error, data: { channel: 'main', differences: ['version 2, ledger 1'] } })).toContain(
      'the ledger takes precedence',
    )
  })

  it('prints the code, the message and a hint', () => {
    const missing = join(folder, 'missing.yaml')
    const { status, stderr, stdout } = heddle('up', '--config', missing)
    expect(status).toBe(1)
    expect(stdout).toBe('')
    expect(stderr).toMatch(/CONFIG_FILE_UNREADABLE\n.*missing\.yaml[\s\S]*hint: create one with `heddle init`/)
    expect(JSON.parse(heddle('up', '--config', missing, '--json').stdout)).toMatchObject({
      error: { code: 'CONFIG_FILE_UNREADABLE', hint: expect.stringContaining('heddle init') },
    })
  })

  it('does not report a file system error as a bug', async () => {
    await writeFile(join(folder, 'a-file'), '')
    const { status, stdout } = heddle('init', join(folder, 'a-file/below'), '--yes', '--json')
    expect(status).toBe(1)
    expect(JSON.parse(stdout)).toMatchObject({ error: { code: 'COMMAND_FILE_FAILED', data: { system: 'ENOTDIR' } } })
  })

  it('exits as on a broken pipe if the output has no reader', async () => {
    const child = spawn(process.execPath, [program, 'config', 'defaults'], { stdio: ['ignore', 'pipe', 'pipe'] })
    let output = ''
    child.stderr.on('data', (chunk) => (output += chunk))
    child.stdout.destroy()
    expect(await new Promise((resolve) => child.on('close', resolve))).toBe(141)
    expect(output).toBe('')
  })

  it('reports unwritable output, as on a full disk, in one line', () => {
    // The descriptor is read-only, so every write fails.
    const unwritable = openSync(program, 'r')
    const { status, stderr } = spawnSync(process.execPath, [program, 'config', 'defaults'], {
      encoding: 'utf8',
      stdio: ['ignore', unwritable, 'pipe'],
    })
    closeSync(unwritable)
    expect([status, stderr]).toEqual([1, expect.stringMatching(/^heddle: the output cannot be written: .*\n$/)])
  })
})

it('`--version` prints the package version', async () => {
  const { version } = JSON.parse(await readFile(join(root, 'packages/cli/package.json'), 'utf8')) as { version: string }
  expect(heddle('--version').stdout).toBe(`heddle ${version} (node ${process.version})\n`)
})

it('detects an unsupported Node version and finds the Node installed next to the package', async () => {
  expect(['18.20.0', '20.20.2', '22.21.9', '23.9.0', '24.5.0'].filter(isSupportedVersion)).toEqual([])
  expect(['22.22.0', '24.6.0', '24.21.0', '26.0.0'].filter((version) => !isSupportedVersion(version))).toEqual([])
  const name = `node-${process.platform === 'win32' ? 'win' : process.platform}-${process.arch}`
  const node = join(folder, 'node_modules', name, 'bin', process.platform === 'win32' ? 'node.exe' : 'node')
  await mkdir(join(node, '..'), { recursive: true })
  await writeFile(node, '')
  expect(installedNode(join(folder, 'node_modules/@heddle/cli/dist'))).toBe(node)
})

it('`help exit-codes` and the reference list every exit status', async () => {
  const reference = await readFile(join(root, 'docs/reference/cli.md'), 'utf8')
  const { stdout } = heddle('help', 'exit-codes')
  for (const [status, meaning] of Object.entries(EXIT_MEANINGS)) {
    expect(stdout).toContain(`${status}  ${meaning}\n`)
    expect(reference).toContain(`| ${status} | ${meaning} |`)
  }
})

describe('heddle init', () => {
  const flags = ['--name', 'trade', '--orgs', 'Buyer,Seller:2', '--channel', 'deals', '--yes']

  it.each([
    ['solo', '1', 'deliver'],
    ['raft', '3', 'gossip'],
    ['kafka', '2', 'deliver'],
  ])('writes a file for %s that `config check` accepts', async (ordering, orderers, dissemination) => {
    const at = join(folder, ordering)
    const args = ['--ordering', ordering, '--orderers', orderers, '--dissemination', dissemination, '--processes']
    expect(heddle('init', at, ...flags, ...args)).toMatchObject({ status: 0, stderr: '' })
    const checked = heddle('config', 'check', join(at, 'network.yaml'), '--json')
    expect(checked.stderr).toBe('')
    expect(JSON.parse(checked.stdout)).toMatchObject({
      name: 'trade',
      ordering: { use: ordering },
      organizations: [
        { name: 'Buyer', peers: ['peer0.buyer'] },
        { name: 'Seller', peers: ['peer0.seller', 'peer1.seller'] },
      ],
      channels: [{ name: 'deals', organizations: ['Buyer', 'Seller'] }],
      services: expect.objectContaining({ length: Number(orderers) + 3 }),
    })
  })

  it('resolves a chaincode path from the working directory or the target folder', async () => {
    const at = join(folder, 'with-chaincode')
    await writeFile(join(folder, 'orders.mjs'), '')
    const module = async (path: string): Promise<unknown> => {
      const args = ['init', at, '--yes', '--force', '--chaincode', `orders=${path}`]
      expect(spawnSync(process.execPath, [program, ...args], { cwd: folder }).status).toBe(0)
      return JSON.parse(heddle('config', 'check', join(at, 'network.yaml'), '--json').stdout).chaincodes[0].module
    }
    expect(await module('./orders.mjs')).toBe('../orders.mjs')
    expect(await module('./not-yet.mjs')).toBe('./not-yet.mjs')
  })

  it.each(['Buyer,Seller', 'Buyer'])('shows an endorsement policy that %s can satisfy', async (organizations) => {
    const at = join(folder, `with-${organizations}`)
    heddle('init', at, '--yes', '--orgs', organizations, '--chaincode', 'orders=./orders.mjs')
    const path = join(at, 'network.yaml')
    await writeFile(path, (await readFile(path, 'utf8')).replace('# endorsement:', 'endorsement:'))
    const { stdout } = heddle('config', 'check', path, '--json')
    expect(JSON.parse(stdout).chaincodes[0].endorsement).toContain("AND('BuyerMSP.peer'")
  })

  it('does not overwrite a file without --force', async () => {
    const at = join(folder, 'kept')
    heddle('init', at, '--yes')
    const path = join(at, 'network.yaml')
    await writeFile(path, '# mine')
    expect(heddle('init', at, '--yes')).toMatchObject({
      status: 1,
      stderr: expect.stringMatching(/COMMAND_FILE_EXISTS[\s\S]*--force/),
    })
    expect(await readFile(path, 'utf8')).toBe('# mine')
    expect(heddle('init', at, '--yes', '--force')).toMatchObject({ status: 0 })
    expect(await readFile(path, 'utf8')).toContain('organizations:')
  })

  it.each([
    [['--orgs', 'Buyer,buyer'], 'named twice'],
    [['--orgs', 'A:0'], "'A:0'"],
    [['--ordering', 'rafft'], 'solo, raft, kafka'],
    [['--ordering', 'solo', '--orderers', '3'], 'solo is one node'],
    [['--channel', 'Not A Name'], 'lowercase letters'],
  ])('rejects %j as invalid usage', (args, output) => {
    expect(heddle('init', join(folder, 'wrong'), '--yes', ...args)).toMatchObject({
      status: 2,
      stderr: expect.stringContaining(output),
    })
  })

  it.skipIf(process.platform === 'win32')(
    '`channel create` leaves network.yaml intact if the new content cannot be written',
    async () => {
      const at = join(folder, 'full')
      heddle('init', at, ...flags)
      const path = join(at, 'network.yaml')
      const text = (await readFile(path, 'utf8')).padEnd(8190, '#')
      await writeFile(path, text)
      // Limits files to 16 blocks of 512 bytes.
      const limited = ['-c', 'ulimit -f 16 && exec "$@"', 'sh', process.execPath, program, 'channel', 'create', 'audit', '--json']
      const { stdout } = spawnSync('sh', [...limited, '--config', path], {
        encoding: 'utf8',
        env: { ...process.env, NODE_DISABLE_COMPILE_CACHE: '1' },
      })
      expect(JSON.parse(stdout)).toMatchObject({ error: { code: 'DISK_FULL' } })
      expect(await readFile(path, 'utf8')).toBe(text)
      expect(await readdir(at)).toEqual(['network.yaml'])
    },
  )

  it('`channel create` adds a channel and its genesis block, keeping comments and the existing channel', async () => {
    const at = join(folder, 'channels')
    heddle('init', at, ...flags, '--processes')
    const path = join(at, 'network.yaml')
    const created = heddle('channel', 'create', 'audit', '--organizations', 'Buyer', '--config', path, '--json')
    expect(JSON.parse(created.stdout)).toMatchObject({ event: 'created', channel: 'audit' })
    expect(await readFile(path, 'utf8')).toContain('# Ledgers, keys and certificates.')
    expect(JSON.parse(heddle('config', 'check', path, '--json').stdout)).toMatchObject({
      channels: [{ name: 'deals' }, { name: 'audit', organizations: ['Buyer'] }],
    })
    expect(await readFile(join(at, 'data/public/channels/audit.block'))).not.toHaveLength(0)
    const before = await readFile(path, 'utf8')
    expect(heddle('channel', 'create', 'other', '--organizations', 'Nobody', '--config', path).status).toBe(1)
    expect(await readFile(path, 'utf8')).toBe(before)
  })
})

describe('heddle completion', () => {
  const bash = (...words: string[]): string[] => {
    const script = `${completionScript(commandLine(silent), 'bash')}
COMP_WORDS=(${words.map((word) => `'${word}'`).join(' ')}); COMP_CWORD=${words.length - 1}; _heddle; printf '%s\\n' "\${COMPREPLY[@]}"`
    return spawnSync('bash', ['--norc', '-c', script], { encoding: 'utf8', cwd: folder }).stdout.trim().split('\n')
  }

  it('completes commands, subcommands, options and files in bash', async () => {
    await writeFile(join(folder, 'here.yaml'), '')
    expect(bash('heddle', 'chai')).toEqual(['chaincode'])
    expect(bash('heddle', 'chaincode', 'in')).toEqual(['install'])
    expect(bash('heddle', 'chaincode', '--json', 'install', '--org')).toEqual(['--organization'])
    expect(bash('heddle', 'up', '--config', 'her')).toEqual(['here.yaml'])
    expect(bash('heddle', 'completion', 'z')).toEqual(['zsh'])
  })

  it('names every command for every shell', () => {
    const tree = commandLine(silent)
    for (const shell of ['bash', 'zsh', 'fish'] as const) {
      const script = completionScript(tree, shell)
      for (const command of tree.commands) expect(script).toContain(command.name())
    }
  })
})

import { execFileSync } from 'node:child_process'
import process from 'node:process'
import { assessChannel, type ChannelObservation } from '@heddle/sdk/host'
import type { ChannelNode, ChannelStatus } from '@heddle/sdk/types'
import type { Command } from 'commander'
import fc from 'fast-check'
import { afterEach, expect, it } from 'vitest'
import { report } from '../src/actions/status.ts'
import type { ChannelView } from '../src/network/status-view.ts'
import { commandLine } from '../src/program.ts'

const CONFIG = "my net/it's $HOME.yaml"
const HOSTILE = '--yes $(reboot)'
const SILENT = { print: () => {}, json: () => {}, log: () => {} }
const NAMES = ['peer0.own', 'peer1.own', 'peer0.other', 'orderer0.own', 'orderer1.own', 'orderer0.other']

afterEach(() => {
  process.exitCode = undefined
})

const node = (name: string, change: Partial<ChannelNode> = {}): ChannelNode => ({
  name,
  mspId: name.endsWith('.own') ? 'own' : 'other',
  role: name.startsWith('peer') ? 'peer' : 'orderer',
  height: 10,
  isLeader: false,
  expiresAt: undefined,
  problem: undefined,
  chain: { result: 'same' },
  clockOffset: 0,
  isConsenter: name.startsWith('peer') ? undefined : true,
  ...change,
})

const someNames = fc.subarray([...NAMES, '@other', HOSTILE], { maxLength: 1 })
const recovery = fc.record({
  cause: fc.constantFrom('requested', 'restored', 'empty'),
  lost: someNames,
  waitingFor: someNames,
  needsHeight: fc.boolean(),
})
const change = fc.oneof(
  { weight: 4, arbitrary: fc.constant({}) },
  { weight: 2, arbitrary: recovery.map((each) => ({ problem: 'cannot order', recovery: each })) },
  {
    weight: 6,
    arbitrary: fc.constantFrom<Partial<ChannelNode>>(
      ...['cannot order', 'must be added again', 'maintenance mode', 'damaged block'].map((problem) => ({ problem })),
      ...['PEER_BLOCK_FATAL', 'ORDER_CHAIN_DIVERGED', 'X'].map((code) => ({ problem: `halted (${code})` })),
      { height: undefined },
      { height: undefined, reason: 'its certificate is rejected: EXPIRED' },
      { height: 9, isStalled: true },
      { chain: { result: 'other-block', block: 7, isProved: true } },
      { chain: { result: 'other-block', block: undefined, isProved: true } },
      { chain: { result: 'other-commit', block: 7, isProved: false } },
      { expiresAt: 0 },
      { expiresAt: Date.now() + 86_400_000 },
      { isListedCertificateInvalid: true },
      { isListedCertificateInvalid: true, mspId: HOSTILE },
      { isFollower: true, isConsenter: false },
      { missingPrivateData: ['a/b'] },
    ),
  },
)
const observation = fc
  .tuple(change, fc.array(change, { minLength: NAMES.length, maxLength: NAMES.length }), fc.boolean())
  .map(([ofOrderers, changes, isSharedWithFabric]): ChannelObservation => {
    const nodes = NAMES.map((name, i) => node(name, { ...(name.startsWith('orderer') && ofOrderers), ...changes[i] }))
    return { channel: 'main', observer: 'peer0.own', mspId: 'own', bft: undefined, nodes, members: ['own'], isSharedWithFabric }
  })

function printed(status: ChannelStatus | undefined, more: Partial<ChannelView> = {}): string {
  let text = ''
  const print = (part: unknown): void => {
    text += part
  }
  report({ channel: 'main', peer: 'peer0.own', status, config: undefined, ...more }, { config: CONFIG }, { ...SILENT, print })
  return text
}

/** Parses arguments with the real commands, whose actions are replaced. */
async function parse(args: readonly string[]): Promise<Command> {
  const program = commandLine(SILENT)
  let parsed: Command | undefined
  const disarm = (command: Command): void => {
    for (const each of command.commands) disarm(each)
    if (command.commands.length === 0)
      command.action(() => {
        parsed = command
      })
  }
  disarm(program)
  await program.parseAsync(args, { from: 'user' })
  return parsed!
}

it('prints only complete commands, which a shell and the parser accept', async () => {
  const mspChanges = [{ mspId: HOSTILE, fingerprint: 'ab12', fields: [] }]
  const texts = fc
    .sample(observation, { numRuns: 1500, seed: 1 })
    .map((each) => printed({ ...assessChannel(each, Date.now()), mspChanges }))
  const commands = [...new Set(texts.flatMap((text) => [...text.matchAll(/`([^`]*)`/g)].map(([, command]) => command!)))]
  expect(commands.filter((command) => command.includes('reboot'))).toEqual([])
  const script = commands.map((command) => `printf '%s\\0' ${command}; echo`).join('\n')
  const shapes = new Set<string>()
  for (const line of execFileSync('sh', { input: script, encoding: 'utf8' }).trimEnd().split('\n')) {
    const [program, ...args] = line.split('\0').slice(0, -1)
    const command = await parse(args)
    const { config, ...options } = command.opts()
    expect([program, config]).toEqual(['heddle', CONFIG])
    expect(Object.values(options).join()).not.toMatch(/[A-Z]{2}|undefined|NaN/)
    shapes.add([command.parent!.name(), command.name(), ...Object.keys(options)].join(' '))
  }
  expect([...shapes].sort()).toEqual([
    'channel inspect peer channel',
    'channel migrate channel',
    'channel migrate channel abort',
    'channel recover channel node',
    'channel recover channel node cancel',
    'channel recover channel node lost',
    'channel recover channel node lost peerHeight',
    'channel recover channel node peerHeight',
    'channel recover channel node setAside',
    'channel recover channel node setAside lost',
    'channel recover channel node setAside lost peerHeight',
    'channel recover channel node setAside peerHeight',
    'channel update channel add',
    'channel update channel addresses',
    'channel update channel remove',
    'node prepare',
    'node retry node channel',
    'private-data accept peer channel',
    'private-data missing peer channel',
  ])
})

const assess = (...nodes: ChannelNode[]) =>
  assessChannel({ channel: 'main', observer: 'peer0.own', mspId: 'own', bft: undefined, nodes }, 0)

it('answers a plain yes only if everything was checked and can commit', () => {
  const healthy = { ...assess(node('peer0.own'), node('orderer0.own')), caveats: [] }
  const verdict = (...args: Parameters<typeof printed>) => /^can commit: (.*)$/m.exec(printed(...args))![1]
  const chaincodes = [
    { name: 'a', canCommit: false, collections: [{ name: 'x', canCommit: false }] },
    { name: 'b', canCommit: true, collections: [{ name: 'y', canCommit: false }] },
  ]
  const failure = { peer: 'peer1.own', isClockWrong: false, reason: 'it hangs' }
  expect(verdict(healthy)).toBe('yes')
  expect(process.exitCode).toBeUndefined()
  expect(verdict({ ...healthy, chaincodes })).toBe('partly, but not a, b/y')
  expect(verdict({ ...healthy, caveats: ['this', 'that'] })).toBe('yes, but this; that')
  expect(verdict(healthy, { failure })).toContain('yes, but only with --peer peer0.own')
  expect(verdict(undefined, { failure })).toBe('no')
  expect(process.exitCode).toBe(1)
})

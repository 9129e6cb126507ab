import { describe, expect, it } from 'vitest'
import { Child, type NodeOptions } from '../../testkit/src/child.ts'

const MAIN = new URL('../dist/main.js', import.meta.url)
const REPORT = 'data:text/javascript,console.log(JSON.stringify([process.pid,process.execArgv[0]]))'

/** Returns the first option of each Node instance that a command runs in. All must have the process ID that was spawned. */
async function starts(args: readonly string[], { execArgv = [], ...options }: NodeOptions = {}): Promise<string[]> {
  const child = Child.node('heddle', MAIN, [...args, '--help'], {
    ...options,
    env: { LC_ALL: 'C.UTF-8', ...options.env },
    execArgv: [...execArgv, '--import', REPORT],
  })
  const output = await child.output()
  expect(output).toContain(`Usage: heddle ${args.join(' ')}`)
  const reports = output.match(/^\[\d+,.*\]$/gm)!.map((line) => JSON.parse(line) as [number, string])
  for (const [pid] of reports) expect(pid).toBe(child.pid)
  return reports.map(([, option]) => option)
}

it('another locale takes one restart, which also makes the young generation smaller', async () => {
  const env = { LC_ALL: 'de_DE.UTF-8' }
  expect(await starts(['status'], { env })).toEqual(['--import', '--import'])
  expect(await starts(['node', 'start'], { env })).toEqual(['--import', '--max-semi-space-size=16'])
})

describe('the young generation', () => {
  it('is made smaller for `node start`, in the same process', async () => {
    expect(await starts(['node', 'start'])).toEqual(['--import', '--max-semi-space-size=16'])
  })

  it.each<[string, string[], NodeOptions]>([
    ['for other commands', ['status'], {}],
    ['if an option sets it', ['node', 'start'], { execArgv: ['--max_semi_space_size=32'] }],
    ['if NODE_OPTIONS sets it', ['node', 'start'], { env: { NODE_OPTIONS: '--max-semi-space-size=32' } }],
    ['if the parent has an IPC channel', ['node', 'start'], { ipc: 'json' }],
  ])('is left alone %s', async (_, args, options) => {
    expect(await starts(args, { ...options, env: { ...options.env, MALLOC_MMAP_THRESHOLD_: '65536' } })).toHaveLength(1)
  })
})

it('a node on Linux gets fixed thresholds for the allocator, whatever its options for V8 are', async () => {
  const execArgv = [
    '--max-semi-space-size=32',
    '--import',
    'data:text/javascript,console.log(process.env.MALLOC_MMAP_THRESHOLD_)',
  ]
  const output = await Child.node('heddle', MAIN, ['node', 'start', '--help'], { execArgv }).output()
  expect(/^1048576$/m.test(output)).toBe(process.platform === 'linux')
})

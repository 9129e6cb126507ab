import { execFile } from 'node:child_process'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import type { Service } from '@heddle/api/service'
import { createGateway } from '@heddle/client/host'
import type { PeerServiceHost } from '@heddle/sdk'
import { createNetwork, defineChaincode, definePlugin, type Network, type NetworkOptions } from '@heddle/sdk'
import { describe, expect, it, onTestFinished } from 'vitest'

const PEER = 'peer0.org1'
const kv = defineChaincode({ put: (stub, key) => stub.putState(key, Buffer.from('value')) })
const upTo = (end: number, start = 0): number[] => Array.from({ length: end - start }, (_, i) => start + i)

/** Returns a plugin that records what it receives. `blocks` has those of the latest start that were handled without error. */
function recorder(behavior: Partial<Service> = {}) {
  const seen = {
    blocks: [] as number[],
    resumed: [] as number[],
    calls: [] as string[],
    host: undefined as PeerServiceHost | undefined,
  }
  const plugin = definePlugin<'service'>({
    name: 'recorder',
    provides: 'service',
    capabilities: {},
    create: () => ({
      ...behavior,
      start(host: PeerServiceHost) {
        Object.assign(seen, { host, blocks: [] }).calls.push('start')
        return behavior.start?.(host)
      },
      stop: () => void seen.calls.push('stop'),
      onResume(event, signal) {
        seen.resumed.push(event.next)
        return behavior.onResume?.(event, signal)
      },
      async onCommit(event, signal) {
        await behavior.onCommit?.(event, signal)
        seen.blocks.push(event.block.number)
      },
    }),
  })
  return { seen, plugin }
}

const start = (options: Partial<NetworkOptions>) =>
  createNetwork({ organizations: ['Org1'], chaincodes: { kv: { chaincode: kv } }, log: { level: 'silent' }, ...options })
const put = (network: Network) => network.gateway('Org1').contract('kv').submit('put', 'key')
const progress = (network: Network) => network.peer(PEER).status().services[0]!.channels[0]!

/** Waits until the service has handled all blocks, and returns their number. */
async function caughtUp(network: Network): Promise<number> {
  await expect.poll(() => progress(network).lag).toBe(0)
  return progress(network).height
}

async function temporaryFolder(): Promise<string> {
  const folder = await mkdtemp(join(tmpdir(), 'heddle-services-'))
  onTestFinished(() => rm(folder, { recursive: true, force: true }))
  return folder
}

describe('a service plugin', () => {
  it('receives every block once and in order, and continues after a restart', async () => {
    const codes: number[] = []
    const { seen, plugin } = recorder({
      onCommit: ({ transactions }) => void codes.push(...transactions.map(({ code }) => code)),
    })
    await using network = await start({ peerServices: { index: plugin } })
    await put(network)
    const height = await caughtUp(network)
    expect(seen.blocks).toEqual(upTo(height))
    expect(new Set(codes)).toEqual(new Set([0]))

    await network.peer(PEER).stop()
    expect([seen.host!.channels.size, network.peer(PEER).status().services]).toEqual([0, []])
    await network.peer(PEER).start()
    await put(network)
    await caughtUp(network)
    expect(seen).toMatchObject({ blocks: [height], resumed: [0, height], calls: ['start', 'stop', 'start'] })
  })

  it('reads the ledger and submits through the gateway', async () => {
    const { seen, plugin } = recorder({ status: () => ({ port: 80 }) })
    await using network = await start({ peerServices: { api: plugin() } })
    const { channels, gateway } = seen.host!
    using client = createGateway(gateway, network.organization('Org1').identity('client'))
    await client.channel('main').contract('kv').submit('put', 'from-service')
    expect(await channels.get('main')!.state.get('kv', 'from-service')).toBeDefined()
    expect(network.status().peers[0]!.services).toMatchObject([{ name: 'api', plugin: 'recorder', details: { port: 80 } }])
  })

  it('holds up neither commits, another service nor a stop while it hangs', async () => {
    let isHanging = true
    const stuck = recorder({ onCommit: ({ block }) => (isHanging && block.number === 1 ? new Promise(() => {}) : undefined) })
    const other = recorder()
    await using network = await start({ peerServices: { stuck: stuck.plugin, other: other.plugin } })
    for (const _ of upTo(20)) await put(network)
    const height = network.peer(PEER).height('main')
    await expect.poll(() => other.seen.blocks).toEqual(upTo(height))
    expect(progress(network)).toMatchObject({ height: 1, lag: height - 1 })

    await network.peer(PEER).stop()
    isHanging = false
    await network.peer(PEER).start()
    await caughtUp(network)
    expect(stuck.seen.blocks).toEqual(upTo(height, 1))
  })

  it('gets a block again until it succeeds, and shows the failure meanwhile', async () => {
    let isDown = true
    const { seen, plugin } = recorder({
      onCommit({ block }) {
        if (isDown && block.number === 1) throw new Error('database is down')
      },
    })
    await using network = await start({ peerServices: { index: plugin } })
    await put(network)
    await expect.poll(() => progress(network).failing?.attempts).toBeGreaterThan(1)
    expect(progress(network).failing?.message).toMatch(/plugin recorder .*Service\.onCommit.*database is down/)
    isDown = false
    const height = await caughtUp(network)
    expect([seen.blocks, progress(network).failing]).toEqual([upTo(height), undefined])
  })

  it('can go back, durably, but cannot skip blocks', async () => {
    let wanted: number | undefined
    let isDown = false
    const { seen, plugin } = recorder({ onResume: () => wanted, onCommit: () => (isDown ? Promise.reject('down') : undefined) })
    await using network = await start({ peerServices: { index: plugin } })
    const height = await caughtUp(network)
    const restart = async (next: number, down: boolean) => {
      await network.peer(PEER).stop()
      ;[wanted, isDown] = [next, down]
      await network.peer(PEER).start()
    }
    await restart(-1, false)
    await expect.poll(() => progress(network).failing?.message).toMatch(/onResume: it returned -1/)
    await restart(1, true)
    await expect.poll(() => progress(network).failing).toBeDefined()
    await restart(1000, false)
    await caughtUp(network)
    expect(seen.blocks).toEqual(upTo(height, 1))
  })

  it('is told where a reverted ledger continues', async () => {
    const { seen, plugin } = recorder()
    await using network = await start({ peerServices: { index: plugin } })
    const height = await caughtUp(network)
    const snapshot = network.snapshot()
    await put(network)
    await put(network)
    await caughtUp(network)
    await network.revert(snapshot)
    await put(network)
    await caughtUp(network)
    expect(seen.resumed[1]).toBeLessThanOrEqual(height)
    expect(seen.blocks).toEqual(upTo(height + 1, seen.resumed[1]))
  })

  it.each([
    ['the ledger was deleted', 'ledgers', undefined],
    ['the checkpoint is damaged', 'services/index@main.json', '{"version":1,"plu'],
    [
      'the checkpoint is of another chain',
      'services/index@main.json',
      '{"version":1,"plugin":"recorder","next":1,"hash":"00"}\n',
    ],
  ])('starts over if %s', async (_, file, content) => {
    const folder = await temporaryFolder()
    const { seen, plugin } = recorder()
    await using network = await start({ storage: { folder }, peerServices: { index: plugin } })
    const height = await caughtUp(network)
    await network.peer(PEER).stop()
    const path = join(folder, 'nodes', PEER, file)
    await (content === undefined ? rm(path, { recursive: true }) : writeFile(path, content))
    await network.peer(PEER).start()
    await expect.poll(() => seen.blocks).toEqual(upTo(height))
    expect(seen.resumed).toEqual([0, 0])
  })

  it('gets the block again during which the process was killed, but not those before its checkpoint', async () => {
    const folder = await temporaryFolder()
    const script = `
      import { readFile } from 'node:fs/promises'
      import { setTimeout } from 'node:timers/promises'
      import { createNetwork } from '@heddle/sdk'
      const folder = process.argv[1]
      async function onCommit({ block }) {
        if (block.number < 2) return
        const checkpoint = folder + '/nodes/${PEER}/services/index@main.json'
        while (!(await readFile(checkpoint, 'utf8').catch(() => '')).includes('"next":2')) await setTimeout(20)
        process.kill(process.pid, 'SIGKILL')
      }
      const index = { name: 'recorder', provides: 'service', api: 1, capabilities: {}, create: () => ({ start() {}, stop() {}, onCommit }) }
      const network = await createNetwork({ organizations: ['Org1'], storage: { folder }, peerServices: { index } })
      setInterval(() => {}, 1000)
      for (const timeout of [100, 200, 300]) await network.channel('main').setBatchTimeout(timeout)`
    const killed = promisify(execFile)(process.execPath, ['--input-type=module', '-e', script, folder], {
      cwd: import.meta.dirname,
    })
    await expect(killed).rejects.toMatchObject({ signal: 'SIGKILL' })

    const { seen, plugin } = recorder()
    await using network = await start({ storage: { folder }, peerServices: { index: plugin } })
    const height = await caughtUp(network)
    expect(seen.blocks).toEqual(upTo(height, 2))
  })

  it('runs on the selected peers, and by default also on those that are added', async () => {
    const peerServices = { all: recorder().plugin, one: { ...recorder().plugin(), peers: [PEER] } }
    await using network = await start({ peerServices })
    await network.organization('Org1').addPeer('peer1.org1')
    const names = (peer: string) =>
      network
        .peer(peer)
        .status()
        .services.map(({ name }) => name)
    expect([names(PEER), names('peer1.org1')]).toEqual([['all', 'one'], ['all']])
    await expect(start({ peerServices: { one: { use: 'x', peers: ['peer0.org2'] } } })).rejects.toThrow(
      /did you mean 'peer0.org1'/,
    )
  })

  it('receives a channel that its peer joins later', async () => {
    const channels = new Set<string>()
    const { plugin } = recorder({ onCommit: ({ channel }) => void channels.add(channel) })
    await using network = await start({
      organizations: ['Org1', 'Org2'],
      channels: { main: { organizations: ['Org1'] }, other: {} },
      chaincodes: {},
      peerServices: { index: { use: plugin, peers: ['peer0.org2'] } },
    })
    await expect.poll(() => [...channels]).toEqual(['other'])
    await network.channel('main').addOrganization('Org2')
    await expect.poll(() => [...channels]).toEqual(['other', 'main'])
  })

  it('fails the start of its peer by name, and is stopped', async () => {
    const { seen, plugin } = recorder({ start: () => Promise.reject(new Error('port in use')) })
    await expect(start({ peerServices: { api: plugin } })).rejects.toMatchObject({
      code: 'PLUGIN_CREATE_FAILED',
      message: expect.stringMatching(/plugin recorder .*port in use/),
    })
    expect(seen.calls).toEqual(['start', 'stop'])
  })
})

import { mkdtemp, rename, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type Network, startNetwork } from '@heddle/sdk'
import { expect, onTestFinished, vi } from 'vitest'
import { loadNetwork } from '../src/network/load-network.ts'
import { run } from '../src/program.ts'

const NOTES = `export default async (stub) => {
  const { fcn, params: [key] } = stub.getFunctionAndParameters()
  if (fcn === 'read') return \`\${Buffer.from(await stub.getState(key))}, \${Buffer.from(await stub.getPrivateData('_implicit_org_Org1MSP', key))}\`
  await stub.putState(key, Buffer.from(key))
  await stub.putPrivateData('_implicit_org_Org1MSP', key, Buffer.from(\`private \${key}\`))
}`

/** Waits until an assertion holds. Only a failing test reaches the limit. */
export const eventually = <T>(check: () => T | Promise<T>): Promise<T> => vi.waitFor(check, { timeout: 100_000, interval: 20 })

/** A folder with a network.yaml, whose nodes and commands run in this process. It is removed after the test. */
export class Site {
  network!: Network

  private constructor(private readonly folder: string) {}

  /** @param yaml additional lines of network.yaml */
  static async start(yaml = 'organizations: [Org1]'): Promise<Site> {
    const site = new Site(await mkdtemp(join(tmpdir(), 'heddle-backup-')))
    onTestFinished(async () => {
      await site.network?.stop()
      await rm(site.folder, { recursive: true })
    })
    await writeFile(site.path('notes.mjs'), NOTES)
    const chaincode = 'chaincodes: { notes: { module: ./notes.mjs } }\nchaincodeRuntime: inline'
    await writeFile(site.path('network.yaml'), `${yaml}\n${chaincode}\nlog: { level: silent }\n`)
    await site.restart()
    return site
  }

  async restart(): Promise<void> {
    await this.network?.stop()
    this.network = await startNetwork(await loadNetwork(this.path('network.yaml')))
  }

  path(...parts: string[]): string {
    return join(this.folder, ...parts)
  }

  /** Runs a command and returns its JSON output. */
  async heddle(...args: string[]): Promise<Record<string, unknown>> {
    let result: unknown
    const json = (value: unknown): void => {
      result = value
    }
    await run([...args, '--config', this.path('network.yaml'), '--json'], { json, print() {}, log() {} })
    return result as Record<string, unknown>
  }

  /** Returns the path of the archive. */
  async backup(node: string, ...options: string[]): Promise<string> {
    const file = this.path(`${node}.tar`)
    expect(await this.heddle('backup', '--node', node, '-o', file, ...options)).toMatchObject({ event: 'backed-up' })
    return file
  }

  /** Moves the folder of a stopped node away. */
  lose(node: string): Promise<void> {
    return rename(this.path('data/nodes', node), this.path(`lost ${node}`))
  }

  /** Replaces the folder of a stopped node with its backup. */
  async restore(node: string): Promise<void> {
    await this.lose(node)
    expect(await this.heddle('restore', this.path(`${node}.tar`), '--node', node)).toMatchObject({ event: 'restored' })
  }

  async write(...keys: string[]): Promise<void> {
    for (const key of keys) await this.network.gateway('Org1').contract('notes').submit('write', key)
  }

  async read(key: string): Promise<string> {
    return Buffer.from(await this.network.gateway('Org1').contract('notes').evaluate('read', key)).toString()
  }

  status(orderer: string) {
    return this.network.orderer(orderer).status().channels[0]!
  }

  async untilReady(...orderers: string[]): Promise<void> {
    for (const orderer of orderers) await eventually(() => expect(this.status(orderer).notReadyReason).toBeUndefined())
  }
}

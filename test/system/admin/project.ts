import { rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { freePorts } from '@heddle/testkit'
import { commandOutput } from '../../../packages/cli/test/run-command.fixture.ts'
import type { Child } from '../../../packages/testkit/src/child.ts'
import { createNetworkFolder } from '../support/node-processes.ts'
import { HEDDLE, Processes } from '../support/processes.ts'

/** Counts its initializations, so that a repeated one would show. */
const CHAINCODE = `export default {
  init: async (stub) => stub.putState('inits', Buffer.concat([await stub.getState('inits'), Buffer.from('x')])),
  invoke(stub) {
    const { fcn, params: [key] } = stub.getFunctionAndParameters()
    return fcn === 'put' ? stub.putState(key, Buffer.from(key)) : stub.getState(key)
  },
}
`

const PEERS = ['peer0.org1', 'peer0.org2']

/** A folder with a network file of two organizations and a chaincode, in which `heddle` commands run. */
export class Project {
  readonly folder: string
  readonly file: string
  private readonly processes: Processes
  private readonly addresses = new Map<string, string>()

  private constructor(folder: string) {
    this.folder = folder
    this.file = join(folder, 'network.json')
    this.processes = new Processes(folder)
  }

  static async create(): Promise<Project> {
    const folder = await createNetworkFolder('admin')
    await writeFile(join(folder, 'store.mjs'), CHAINCODE)
    return new Project(folder)
  }

  /** Writes the network file. Every node serves clients, and a node keeps its ports from one call to the next. */
  async configure(ordering: string, orderers: number, { hasNodes = true } = {}): Promise<void> {
    const names = [...PEERS, ...Array.from({ length: orderers }, (_, i) => `orderer${i}.orderer`)]
    const missing = names.flatMap((name) => [`nodes ${name}`, `services ${name}`]).filter((key) => !this.addresses.has(key))
    for (const [i, port] of (await freePorts(missing.length)).entries()) this.addresses.set(missing[i]!, `127.0.0.1:${port}`)
    const section = (key: string) => Object.fromEntries(names.map((name) => [name, this.addresses.get(`${key} ${name}`)]))
    const definition = {
      organizations: ['Org1', 'Org2'],
      ordering,
      orderers,
      storage: { folder: './data' },
      chaincodeRuntime: 'inline',
      chaincodes: { store: { module: './store.mjs' } },
      log: { level: 'error' },
      services: section('services'),
      ...(hasNodes && { nodes: section('nodes') }),
    }
    await writeFile(this.file, JSON.stringify(definition))
  }

  /** Runs a command and returns its output. If it fails, the error has its output. */
  run(...args: string[]): Promise<string> {
    return commandOutput(args.includes('--config') ? args : [...args, '--config', this.file], this.folder)
  }

  /** Runs a command with `--json`, and returns its last line. */
  async json(...args: string[]): Promise<Record<string, unknown>> {
    return JSON.parse((await this.run(...args, '--json')).trimEnd().split('\n').at(-1)!)
  }

  up(): Promise<Child> {
    return this.processes.serve('up', [process.execPath, HEDDLE, 'up', '--json', '--config', this.file])
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.processes[Symbol.asyncDispose]()
    await rm(this.folder, { recursive: true, force: true })
  }
}

import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { parseDocument } from 'yaml'
import type { Child } from '../../../packages/testkit/src/child.ts'
import { type Spawn, spawnLocally } from '../cluster/command.ts'
import { HEDDLE } from '../support/processes.ts'

export const CHART = fileURLToPath(new URL('../../../charts/heddle', import.meta.url))

/** `put KEY` stores a key, and `count KEY...` says how many of them exist. */
const CHAINCODE = `export default {
  async invoke(stub) {
    const { fcn, params } = stub.getFunctionAndParameters()
    if (fcn === 'put') return stub.putState(params[0], Buffer.from('x'))
    let count = 0
    for (const key of params) count += (await stub.getState(key)).length
    return Buffer.from(String(count))
  },
}
`

/** The folder of one organization, in which commands run. */
export class Organization {
  readonly name: string
  readonly folder: string
  private readonly spawn: Spawn

  constructor(root: string, name: string, spawn: Spawn = spawnLocally) {
    this.name = name
    this.folder = join(root, name.toLowerCase())
    this.spawn = spawn
    mkdirSync(this.folder)
  }

  node(args: readonly string[], env: NodeJS.ProcessEnv = {}): Child {
    return this.spawn(process.execPath, args, { cwd: this.folder, env })
  }

  heddle(command: string, env?: NodeJS.ProcessEnv): Promise<string> {
    return this.node([HEDDLE, ...command.split(' ')], env).output()
  }

  read(path: string): string {
    return readFileSync(join(this.folder, path), 'utf8')
  }

  write(path: string, text: string): void {
    writeFileSync(join(this.folder, path), text)
  }

  /** Changes a setting in network.yaml. */
  configure(path: readonly (string | number)[], value: unknown): void {
    const document = parseDocument(this.read('network.yaml'))
    document.setIn(path, value)
    this.write('network.yaml', document.toString())
  }
}

/** Founds the channel `main`, and configures the chaincode `store`, which any one peer endorses. */
export async function found(members: readonly Organization[], ordering = 'raft'): Promise<void> {
  await Promise.all(members.map((each) => each.heddle(`org export -o ../${each.name}.json`)))
  const block = `../${members[0]!.name}.block`
  await members[0]!.heddle(
    `channel found main ${members.map(({ name }) => `../${name}.json`).join(' ')} --ordering ${ordering} -o ${block}`,
  )
  const endorsement = `OR(${members.map(({ name }) => `'${name}MSP.peer'`)})`
  for (const each of members) {
    await each.heddle(`channel join ${block}`)
    each.write('store.mjs', CHAINCODE)
    each.configure(['chaincodes'], { store: { module: './store.mjs', endorsement } })
  }
}

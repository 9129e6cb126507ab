import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { serveConfigured } from '@heddle/fabric'
import { createNetwork, defineChaincode } from '@heddle/sdk'
import { afterAll, expect, it } from 'vitest'
import { root } from '../../source-tree.ts'
import { bun, deno, yarn } from '../support/install.ts'
import { once } from '../support/once.ts'
import type { Registry } from '../support/registry.ts'
import { LIST } from './starter.ts'
import { shell, type Workspace } from './workspace.ts'

const MAX_BACKEND_PACKAGES = 41
const RESULT = 'read blue, heard put'

const notes = defineChaincode({
  async put(stub, key = '', value = '') {
    await stub.putState(key, value)
    stub.setEvent('put', Buffer.from(key))
  },
  get: (stub, key = '') => stub.getState(key),
})

const LEDGER = `import { connect } from '@heddle/client'

export async function use() {
  const timeouts = { evaluate: 300000, endorse: 300000, submit: 300000 }
  const gateway = await connect(process.env.PROFILE, { identity: { mspFolder: process.env.MSP }, channel: 'main', timeouts })
  try {
    const [notes, key] = [gateway.contract('notes'), crypto.randomUUID()]
    const events = gateway.channel('main').chaincodeEvents('notes')
    await notes.submit('put', key, 'blue')
    for await (const { eventName } of events) return 'read ' + (await notes.evaluate('get', key)) + ', heard ' + eventName
  } finally {
    gateway.close()
  }
}
`

const FILES = {
  'package.json': JSON.stringify({ name: 'backend', private: true, type: 'module' }),
  'ledger.js': LEDGER,
  'main.js': "import { use } from './ledger.js'\nuse().then(console.log)\n",
}

/** Calls a peer over TLS from the tools and runtimes in which applications live. */
export function applicationTests(workspace: Workspace, registry: () => Registry): void {
  const stack = new AsyncDisposableStack()
  afterAll(() => stack.disposeAsync())
  const served = once(async () => {
    const folder = workspace.project('network')
    const settings = { organizations: ['Org1'], storage: { folder }, services: { 'peer0.org1': '127.0.0.1:0' } }
    const network = stack.use(await createNetwork({ ...settings, chaincodes: { notes: { chaincode: notes } } }))
    const url = `grpcs://${stack.use(await serveConfigured(network)).address('peer0.org1')}`
    const own = join(folder, 'organizations/peerOrganizations/org1')
    const peers = { peer: { url, tlsCACerts: { path: join(own, 'tlsca/tlsca.org1-cert.pem') } } }
    const profile = join(folder, 'profile.yaml')
    writeFileSync(profile, JSON.stringify({ organizations: { Org1: { mspid: 'Org1MSP', peers: ['peer'] } }, peers }))
    return { PROFILE: profile, MSP: join(own, 'users/Client@org1/msp') }
  })
  const run = async (project: string, script: string) =>
    shell(project, `exec 2>&1\n${script}`, 0, { ...registry().env, ...(await served()) })
  const backend = once(async () => {
    const project = workspace.project('backend', FILES)
    await run(project, 'npm install --ignore-scripts @heddle/client @heddle/contract')
    return project
  })

  it('needs few packages beside a typed contract', async () => {
    const [, ...installed] = (await run(await backend(), LIST.npm)).trim().split('\n')
    expect(installed.flatMap((path) => /@heddle\/(\w+)$/.exec(path)?.[1] ?? []).sort()).toEqual(['api', 'client', 'contract'])
    expect(installed.length).toBeLessThanOrEqual(MAX_BACKEND_PACKAGES)
  })

  it.each([
    ['CommonJS', '--outfile=../bundle.cjs'],
    // esbuild needs this banner for every CommonJS library, such as grpc-js.
    [
      'ESM',
      `--outfile=../bundle.mjs --format=esm --banner:js="import{createRequire}from'module';const require=createRequire(import.meta.url)"`,
    ],
  ])('works in a bundle of esbuild (%s)', async (_, options) => {
    const bundle = `${join(root, 'node_modules/.bin/esbuild')} main.js --bundle --minify --platform=node --log-level=warning ${options}`
    expect(await run(await backend(), `${bundle}\nnode ${/=(\S+)/.exec(options)![1]}`)).toBe(`${RESULT}\n`)
  })

  it('works on Bun', { tags: ['extended'] }, async () => {
    expect(await run(await backend(), `${bun()} main.js`)).toBe(`${RESULT}\n`)
  })

  it('works on Deno', { tags: ['extended'] }, async () => {
    expect(await run(await backend(), `DENO_DIR=.deno DENO_NO_UPDATE_CHECK=1 ${deno()} run -A main.js`)).toBe(`${RESULT}\n`)
  })

  it('works with pnpm', async () => {
    const project = workspace.project('pnpm-backend', FILES)
    expect(await run(project, 'pnpm add --ignore-scripts @heddle/client; node main.js')).toContain(RESULT)
  })

  it("works with Yarn's Plug'n'Play, where the SDK also finds plugins by name", async () => {
    const settings = {
      npmRegistryServer: registry().env.npm_config_registry,
      unsafeHttpWhitelist: ['127.0.0.1'],
      npmMinimalAgeGate: 0,
    }
    const project = workspace.project('yarn-backend', {
      ...FILES,
      '.yarnrc.yml': JSON.stringify({ ...settings, globalFolder: '.yarn/global', enableTelemetry: false }),
      'network.js': `import { createNetwork } from '@heddle/sdk'
        for (const ordering of [undefined, 'raft']) {
          await using network = await createNetwork({ organizations: ['Org1'], ordering })
          console.log('started ' + network.status().ordering)
        }`,
    })
    const script = `unset \${!YARN_@}; yarn() { node ${yarn()} "$@"; }
      yarn add @heddle/client; yarn node main.js
      yarn add @heddle/api @heddle/sdk @heddle/consensus-raft; yarn node network.js; test ! -e node_modules`
    expect(await run(project, script)).toMatch(new RegExp(`${RESULT}.*started \\S+solo\n.*started \\S+raft`, 's'))
  })

  it('works in a route of a default Next.js build, which gives no warning', async () => {
    const project = workspace.project('next', FILES)
    mkdirSync(join(project, 'app/notes'), { recursive: true })
    const route = "import { use } from '../../ledger.js'\nexport const GET = async () => new Response(await use())\n"
    writeFileSync(join(project, 'app/notes/route.js'), route)
    await run(project, 'npm install --ignore-scripts @heddle/client next@16.5.3 react@19.3.1 react-dom@19.3.1')
    expect(await run(project, 'NEXT_TELEMETRY_DISABLED=1 npx next build')).not.toMatch(/warning/i)
    const call = `npx next start -H 127.0.0.1 -p 0 > log 2>&1 &
      until grep -qs Ready log; do kill -0 $!; sleep 0.2; done
      node -e 'fetch(process.argv[1]).then((each) => each.text()).then(console.log)' "$(grep -om1 'http://[0-9.:]*' log)/notes"; cat log`
    expect(await run(project, call)).toContain(RESULT)
  })
}

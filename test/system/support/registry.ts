import { execFile, fork } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { delimiter, dirname, join } from 'node:path'
import process from 'node:process'
import { promisify } from 'node:util'
import { root } from '../../source-tree.ts'
import { atExit } from './at-exit.ts'
import { pnpm, verdaccio } from './install.ts'
import { freePortRange } from './ports.ts'

/** The repository and the tag that the published packages name. */
export const RELEASE = { repository: 'https://example.com/owner/heddle', ref: 'a-tag' }

export interface Registry {
  /** With these variables, npm, npx and pnpm use the registry. `PATH` has pnpm and this Node, and none of the repository's tools. */
  readonly env: Record<string, string>
  stop(): Promise<void>
}

const run = promisify(execFile)

/** Starts Verdaccio, and publishes the built packages to it as a release does. It gets all other packages from the user's registry. */
export async function startRegistry(): Promise<Registry> {
  const program = verdaccio()
  const folder = mkdtempSync(join(tmpdir(), 'heddle-registry-'))
  const uplink = (await run('npm', ['config', 'get', 'registry'], { cwd: folder })).stdout.trim()
  const address = `127.0.0.1:${await freePortRange(1)}`
  const env = clientSettings(folder, address)
  const config = join(folder, 'verdaccio.yaml')
  writeFileSync(config, JSON.stringify(serverSettings(folder, uplink)))
  const server = fork(program, ['--config', config, '--listen', address], { execArgv: [] })
  const exited = once(server, 'exit')
  const remove = (): void => {
    server.kill('SIGKILL')
    rmSync(folder, { recursive: true, force: true, maxRetries: 3 })
  }
  atExit(remove)
  const stop = async (): Promise<void> => {
    remove()
    await exited
  }
  try {
    const staged = join(folder, 'release')
    await Promise.all([
      // Verdaccio sends its parent a message once it listens.
      Promise.race([once(server, 'message'), exited.then(() => Promise.reject(new Error('Verdaccio did not start')))]),
      run(process.execPath, [join(root, 'scripts/stage-release.ts'), staged, RELEASE.repository, RELEASE.ref]),
    ])
    const publish = ['publish', '--workspaces', `--registry=http://${address}/`, '--loglevel=error']
    await run('npm', publish, { cwd: staged, env })
  } catch (error) {
    await stop()
    throw error
  }
  return { env, stop }
}

function serverSettings(folder: string, uplink: string): object {
  // Without `proxy`, these names never reach the uplink, where anybody could own them.
  const own = { access: '$all', publish: '$all' }
  return {
    storage: join(folder, 'storage'),
    uplinks: { user: { url: uplink, maxage: '1d', timeout: '120s', max_fails: 100 } },
    packages: { '@heddle/*': own, 'create-heddle': own, heddle: own, '**': { access: '$all', proxy: 'user' } },
    web: { enable: false },
    log: { type: 'stdout', level: 'fatal' },
  }
}

function clientSettings(folder: string, address: string): Record<string, string> {
  const registry = `http://${address}/`
  const userconfig = join(folder, 'npmrc')
  // npm refuses to publish without a token, although this registry asks for none.
  writeFileSync(userconfig, `@heddle:registry=${registry}\n//${address}/:_authToken=unused\n`)
  const programs = process.env.PATH!.split(delimiter).filter((each) => !each.endsWith(join('node_modules', '.bin')))
  return {
    PATH: [dirname(pnpm()), dirname(process.execPath), ...programs].join(delimiter),
    npm_config_userconfig: userconfig,
    npm_config_registry: registry,
    pnpm_config_registry: registry,
    // Every run publishes other code under the same version, so no cache may outlive the registry.
    npm_config_cache: join(folder, 'npm-cache'),
    pnpm_config_cache_dir: join(folder, 'pnpm-cache'),
    pnpm_config_store_dir: join(folder, 'pnpm-store'),
    npm_config_prefer_offline: 'true',
    npm_config_yes: 'true',
    npm_config_audit: 'false',
    npm_config_fund: 'false',
    npm_config_update_notifier: 'false',
    pnpm_config_update_notifier: 'false',
  }
}

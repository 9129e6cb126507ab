import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, realpathSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { delimiter, join } from 'node:path'
import process from 'node:process'
import { root } from '../../source-tree.ts'
import { atExit } from '../support/at-exit.ts'
import { keepsFolders } from '../support/settings.ts'

/** It only catches hangs: a command usually takes seconds. */
const COMMAND_TIMEOUT_MS = 600_000

/** Commits the files of the working directory, in a new repository if it has none. */
export const COMMIT = 'git init -q && git add . && git -c user.name=a -c user.email=a@example.com commit -qm change'

export interface Package {
  readonly name: string
  /** The source folder, relative to the repository. */
  readonly folder: string
  /** The name of the archive's file. */
  readonly archive: string
  /** The specifiers that a program can import, such as `@heddle/api/state-db`. */
  readonly entries: readonly string[]
  /** Our other packages that it depends on, or requires as peers. */
  readonly needs: readonly string[]
}

/** The packages that a project can install. */
export const PACKAGES: readonly Package[] = readdirSync(join(root, 'packages'))
  .filter((short) => short !== 'create')
  .map((short) => {
    const manifest = JSON.parse(readFileSync(join(root, 'packages', short, 'package.json'), 'utf8'))
    const { name, version, exports, dependencies, peerDependencies, peerDependenciesMeta } = manifest
    const needs = Object.keys({ ...dependencies, ...peerDependencies }).filter(
      (each) => each.startsWith('@heddle/') && !peerDependenciesMeta?.[each]?.optional,
    )
    const entries = Object.keys(exports).flatMap((entry) => (/\.json$|\*/.test(entry) ? [] : name + entry.slice(1)))
    return { name, folder: `packages/${short}`, archive: `heddle-${short}-${version}.tgz`, entries, needs }
  })

/** A temporary folder for projects that use the packed packages. */
export class Workspace {
  private folder: string | undefined

  open(): void {
    this.folder = realpathSync(mkdtempSync(join(tmpdir(), 'heddle-packages-')))
    if (keepsFolders) console.log(`the projects are in ${this.folder}`)
    atExit(() => this.close())
  }

  /** Creates a folder with these files, by name. No folder above it has a node_modules. */
  project(name: string, files: Readonly<Record<string, string>> = {}): string {
    const folder = join(this.folder!, name)
    mkdirSync(folder, { recursive: true })
    for (const [file, text] of Object.entries(files)) writeFileSync(join(folder, file), text)
    return folder
  }

  close(): void {
    groups.forEach(killGroup)
    if (!keepsFolders) rmSync(this.folder!, { recursive: true, force: true, maxRetries: 3 })
  }
}

/** Returns the folder of a project with every package, and their archives in `vendor`. All callers share one installation. */
export type Installed = () => Promise<string>

/** A user's environment: it lacks what `npm run` and vitest add, so that no command finds the repository's tools or its project. */
export const ENVIRONMENT = {
  ...Object.fromEntries(
    Object.entries(process.env).filter(
      ([name]) => !/^(npm_(package|lifecycle|config_(local_prefix|loglevel))|INIT_CWD|NODE_ENV|VITEST|HEDDLE_)/.test(name),
    ),
  ),
  PATH: process.env
    .PATH!.split(delimiter)
    .filter((folder) => !folder.endsWith(join('node_modules', '.bin')))
    .join(delimiter),
  // A busy machine must not make a conformance rule time out.
  HEDDLE_CONFORMANCE_TIMEOUT_MS: '300000',
  npm_config_prefer_offline: 'true',
  // npx must not fetch a command that the project lacks.
  npm_config_yes: 'false',
  npm_config_audit: 'false',
  npm_config_fund: 'false',
  npm_config_update_notifier: 'false',
}

/** The process groups of the running scripts. */
const groups = new Set<number>()

function killGroup(pid: number): void {
  groups.delete(pid)
  try {
    process.kill(-pid, 'SIGKILL')
  } catch {
    // No process is left in the group.
  }
}

/**
 * Runs a shell script up to its first failure and returns its standard output. Processes that it leaves behind are killed.
 *
 * @throws Error with the end of the output, if the exit status is not `expected`
 */
export async function shell(
  cwd: string,
  script: string,
  expected = 0,
  env: Readonly<Record<string, string>> = {},
): Promise<string> {
  const child = spawn('bash', ['-e', '-c', script], {
    cwd,
    env: { ...ENVIRONMENT, ...env },
    detached: true,
    stdio: ['ignore', 'pipe', 'pipe'],
  })
  await once(child, 'spawn')
  groups.add(child.pid!)
  const timer = setTimeout(killGroup, COMMAND_TIMEOUT_MS, child.pid!)
  child.once('exit', () => killGroup(child.pid!))
  let [stdout, both] = ['', '']
  for (const stream of [child.stdout, child.stderr])
    stream.setEncoding('utf8').on('data', (text: string) => {
      both += text
      if (stream === child.stdout) stdout += text
    })
  const [code, signal] = await once(child, 'close')
  clearTimeout(timer)
  if (code !== expected) throw new Error(`${script}\nexited with ${signal ?? code}, not ${expected}:\n${both.slice(-6_000)}`)
  return stdout
}

import { mkdir, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import type { ChaincodeSource } from '@heddle/api/chaincode-runtime'
import { KeyedMutex } from '@heddle/api/utilities'
import type { OsUser } from '@heddle/chaincode-node'
import type { Builder, Project } from './builder.ts'
import { BUILDERS } from './builders/index.ts'
import type { ProcessOptions } from './options.ts'
import { transferTo } from './os-user.ts'
import { type BuildDeps, requireUnconfined, runBuild } from './run-build.ts'

export type BuildSource = ChaincodeSource & { readonly kind: 'project' | 'package' }

/** A finished build. */
export interface Build {
  readonly builder: Builder
  readonly project: Project
  /** Call this once, when nothing runs the build any more. */
  release(): Promise<void>
  /** Like `release`, but also deletes the build of a package, so that the next attempt starts afresh. */
  discard(): Promise<void>
}

/** The builds of project folders, which the peers of one process share. */
export class SharedBuilds {
  /** By folder, name and version. */
  readonly builds = new Map<string, { users: number; readonly project: Promise<Project> }>()
  /** Keyed by folder. Build tools write into the project, so two builds of one folder must not overlap. */
  readonly mutex = new KeyedMutex()
  /** The removal of an earlier process's leftovers, by parent folder. */
  readonly cleanups = new Map<string, Promise<void>>()
}

export interface BuildStoreDeps extends Omit<BuildDeps, 'account'> {
  /** The folder for this peer's builds; undefined for a peer in memory. */
  readonly root: string | undefined
  readonly user: OsUser | undefined
  readonly options: ProcessOptions
  readonly shared: SharedBuilds
}

/** The file that marks a package's build as complete. */
const COMPLETE = 'complete.json'

/**
 * Builds projects and packages. The build of a package is kept across restarts, so that a peer does not need its
 * toolchain or a registry in order to start. The build of a project lasts as long as a peer runs it.
 */
export class BuildStore {
  private readonly deps: BuildStoreDeps

  constructor(deps: BuildStoreDeps) {
    this.deps = deps
  }

  /** @throws Error with the cause and the remedy */
  async acquire(name: string, source: BuildSource): Promise<Build> {
    const builder = BUILDERS.find(({ type }) => type === source.type)
    if (builder === undefined) throw new Error(`projects of type '${source.type}' are not supported`)
    // Checked for every load, so that withdrawing the opt-in also stops code that is already built.
    if (builder.type !== 'node') requireUnconfined(this.deps.options, `${builder.type === 'java' ? 'Java' : 'Go'} chaincode`)
    return source.kind === 'project' ? this.buildProject(builder, name, source) : this.buildPackage(builder, source)
  }

  private async buildProject(builder: Builder, name: string, { folder, version }: BuildSource & { kind: 'project' }) {
    const { builds, mutex } = this.deps.shared
    const key = JSON.stringify([folder, name, version])
    const build = async (): Promise<Project> => {
      const project = { name, folder, output: await this.newOutput(), isInstalled: false, options: this.deps.options }
      await removingOnFailure(project.output, () => this.build(builder, project))
      return project
    }
    const entry = builds.get(key) ?? { users: 0, project: mutex.run(folder, build) }
    builds.set(key, entry)
    entry.users++
    const project = await entry.project.catch((error: unknown) => {
      if (builds.get(key) === entry) builds.delete(key)
      throw error
    })
    const release = async (): Promise<void> => {
      if (--entry.users > 0) return
      builds.delete(key)
      await remove(project.output)
    }
    return { builder, project, release, discard: release }
  }

  private async buildPackage(builder: Builder, source: BuildSource & { kind: 'package' }) {
    const { root, user, options, shared } = this.deps
    if (root === undefined) throw new Error('this peer has no data folder in which to build a package')
    const folder = join(root, source.id.slice(source.id.lastIndexOf(':') + 1))
    const work = join(folder, 'work')
    const project: Project = {
      ...{ name: source.label, path: source.path, isInstalled: true, options },
      ...{ folder: join(work, 'src'), output: join(work, 'output') },
    }
    await shared.mutex.run(folder, async () => {
      if (await isComplete(folder, user)) return
      await remove(folder)
      await removingOnFailure(folder, async () => {
        await Promise.all([project.folder, project.output].map((path) => mkdir(path, { recursive: true })))
        for (const [name, content] of await source.files()) {
          const path = join(project.folder, name)
          await mkdir(dirname(path), { recursive: true })
          await writeFile(path, content)
        }
        if (user !== undefined) await transferTo(user, work)
        await this.build(builder, project)
      })
      await markComplete(folder, user)
    })
    return { builder, project, release: async () => {}, discard: () => shared.mutex.run(folder, () => remove(folder)) }
  }

  private async build(builder: Builder, project: Project): Promise<void> {
    await runBuild(builder, project, { ...this.deps, account: await this.account() })
  }

  private async account(): Promise<BuildDeps['account']> {
    const { root, user } = this.deps
    if (user === undefined) return undefined
    const home = join(root!, `home-${user.uid}`)
    if ((await mkdir(home, { recursive: true })) !== undefined) await transferTo(user, home)
    return { user, home }
  }

  private async newOutput(): Promise<string> {
    const { root, user, shared } = this.deps
    if (root === undefined) return mkdtemp(join(tmpdir(), 'heddle-build-'))
    const parent = join(root, 'projects')
    if (!shared.cleanups.has(parent)) shared.cleanups.set(parent, remove(parent))
    await shared.cleanups.get(parent)
    await mkdir(parent, { recursive: true })
    const output = await mkdtemp(join(parent, 'build-'))
    if (user !== undefined) await transferTo(user, output)
    return output
  }
}

function remove(path: string): Promise<void> {
  return rm(path, { recursive: true, force: true, maxRetries: 3 })
}

async function removingOnFailure(path: string, work: () => Promise<void>): Promise<void> {
  try {
    await work()
  } catch (error) {
    await remove(path)
    throw error
  }
}

/** A build that another user made is not reused, because the current user could not write to it or may not trust it. */
async function isComplete(folder: string, user: OsUser | undefined): Promise<boolean> {
  return (await readFile(join(folder, COMPLETE), 'utf8').catch(() => undefined)) === markerOf(user)
}

function markComplete(folder: string, user: OsUser | undefined): Promise<void> {
  return writeFile(join(folder, COMPLETE), markerOf(user))
}

function markerOf(user: OsUser | undefined): string {
  return JSON.stringify({ uid: user?.uid ?? null })
}

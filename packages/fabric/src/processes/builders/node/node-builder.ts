import { existsSync } from 'node:fs'
import { join, resolve } from 'node:path'
import process from 'node:process'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { confine } from '@heddle/chaincode-node'
import { declaredModule } from '@heddle/sdk/host'
import type { Builder, Launch, Project } from '../../builder.ts'
import { allowsUnconfined } from '../../options.ts'
import { requireUnconfined } from '../../run-build.ts'
import { checkInstalled, removeLinks, restoreDependencies } from './dependencies.ts'
import type { LauncherSetup } from './launcher.ts'
import { findDependency, findFile, type Manifest, readManifest } from './manifest.ts'
import { checkTypesLater, hasBuild, isCompiled, onlyChecksTypes, runOwnBuild } from './own-build.ts'
import { parseStartScript, type StartCommand } from './start-script.ts'

const LAUNCHER = new URL(import.meta.url.endsWith('.ts') ? './launcher.ts' : './launcher.js', import.meta.url)
const FABRIC_PACKAGES = ['fabric-shim', 'fabric-contract-api']

/**
 * Builds and starts Node.js chaincode. A package for Fabric starts with its `start` script, in its own folder, as on
 * Fabric. Of any other package the main module is loaded, and of a project with several contracts the one with the chaincode's name.
 * Except in development, the process is confined.
 */
export const nodeBuilder: Builder = {
  type: 'node',

  async build(context) {
    const { folder, isInstalled, options } = context
    const { manifest, start, isDeclared } = planOf(context)
    const entry = (typeof start === 'object' ? start.file : undefined) ?? manifest.main
    // Fabric never builds a package, so one that contains its output runs as it is. A project's output may be stale.
    const mayBeStale = !isInstalled && allowsUnconfined(options) && isCompiled(folder, entry)
    const needsBuild = (mayBeStale || findFile(folder, entry) === undefined) && hasBuild(folder, manifest)
    if (needsBuild) context.requireUnconfined(`the build of ${entry}, which the package does not contain,`)
    if (isInstalled) await restoreDependencies(context, manifest, needsBuild)
    else checkInstalled(folder, manifest.dependencies)
    if (needsBuild && options.development && !isInstalled && onlyChecksTypes(folder, manifest)) checkTypesLater(context)
    else if (needsBuild) await runOwnBuild(context, manifest, entry)
    if (isInstalled) await removeLinks(folder)
    if (start === 'shell' || findFile(folder, entry) !== undefined) return
    const ignoresScript = start === 'module' && manifest.scripts.start !== undefined && !isDeclared
    const advice = ignoresScript ? '; the start script runs only if package.json lists fabric-shim or fabric-contract-api' : ''
    throw new Error(`the entry point ${entry.slice(0, 200)} does not exist${advice}`)
  },

  launch(project, node) {
    const { name, folder, isInstalled, options } = project
    const { manifest, start } = planOf(project)
    if (start === 'shell') return npmStart(project, manifest)
    const entry = start === 'module' ? findFile(folder, manifest.main)! : entryPoint(folder, start)
    const isEntryPoint = start !== 'module'
    const env = isEntryPoint ? start.env : {}
    const setup: LauncherSetup = { name, url: pathToFileURL(entry).href, isEntryPoint, env }
    const flags = isEntryPoint ? start.flags : []
    // fabric-shim insists on an address, although it does not dial it.
    const main = isEntryPoint ? [entry, ...start.args, '--peer.address', 'peer:7052'] : []
    const launch = {
      command: process.execPath,
      cwd: folder,
      env: { HEDDLE_CHAINCODE: JSON.stringify(setup) },
      transport: 'pipe',
    } as const
    if (options.development) {
      const program = isEntryPoint ? [`--import=${LAUNCHER.href}`, ...main] : [fileURLToPath(LAUNCHER)]
      // Each change restarts the chaincode, which spends most of that time compiling its dependencies.
      const cache = { NODE_COMPILE_CACHE: join(folder, 'node_modules', '.cache', 'heddle') }
      return { ...launch, args: [...flags, ...program], env: { ...launch.env, ...cache } }
    }
    const module = findFile(folder, manifest.main) ?? entry
    const tools = isEntryPoint && start.file === undefined ? [entry] : []
    const confinement = confine({ launcher: LAUNCHER, module, tools, project: folder, ownsProject: isInstalled }, node)
    // Native addons are built by install scripts, for which the operator has already opted in. Their usual loader,
    // node-gyp-build, looks for Alpine's release file to choose a C library.
    const addons = options.installScripts && options.unconfined ? ['--allow-addons', '--allow-fs-read=/etc/alpine-release'] : []
    return {
      ...launch,
      args: [...flags, ...addons, ...confinement.args, ...main],
      env: { ...launch.env, ...confinement.env },
      confinement,
    }
  },
}

/** The start script of a project cannot know which of its contracts is meant. A package has only one, and its name is just a label. */
function planOf({ name, folder, isInstalled }: Project) {
  const manifest = readManifest(folder)
  const main = isInstalled ? undefined : declaredModule(folder, name)
  if (main === undefined) return { manifest, start: startOf(folder, manifest), isDeclared: false }
  return { manifest: { ...manifest, main }, start: 'module' as const, isDeclared: true }
}

/** Returns how a package starts: with a command, with a script that needs a shell, or by loading its main module. */
function startOf(folder: string, { scripts, dependencies, devDependencies }: Manifest): StartCommand | 'shell' | 'module' {
  // This is npm's default.
  const script = scripts.start ?? (existsSync(join(folder, 'server.js')) ? 'node server.js' : undefined)
  if (script === undefined) return 'module'
  const usesFabric = (names: readonly string[]) => FABRIC_PACKAGES.some((name) => names.includes(name))
  if (usesFabric(dependencies) || script.includes('fabric-chaincode-node')) return parseStartScript(script, scripts) ?? 'shell'
  // A shim that only the build needs is bundled into the output, where it can be reached only through gRPC.
  return usesFabric(devDependencies) ? 'shell' : 'module'
}

function entryPoint(folder: string, { file }: StartCommand): string {
  if (file !== undefined) return resolve(folder, file)
  const shim = findDependency(folder, 'fabric-shim')
  if (shim !== undefined) return join(shim, 'cli.js')
  throw new Error('its start script needs fabric-shim; add that to the dependencies in package.json')
}

function npmStart({ folder, options }: Project, { scripts }: Manifest): Launch {
  requireUnconfined(options, `the start script '${scripts.start?.slice(0, 200)}', which needs a shell or bundles its shim,`)
  return { command: 'npm', args: ['start', '--silent', '--'], cwd: folder, transport: 'grpc' }
}

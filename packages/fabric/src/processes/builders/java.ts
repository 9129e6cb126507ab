import { existsSync } from 'node:fs'
import { copyFile, readdir, stat } from 'node:fs/promises'
import { basename, delimiter, join } from 'node:path'
import process from 'node:process'
import { isForeignEntry } from '@heddle/sdk/host'
import type { BuildContext, Builder } from '../builder.ts'

/** The main class of the contract API, which Fabric uses for a chaincode that consists of several jars. */
const CONTRACT_ROUTER = 'org.hyperledger.fabric.contract.ContractRouter'

/** The javaenv image has the locale en_US.UTF-8. LANG cannot select it on a machine where it is not installed. */
const REGION = ['-Duser.language=en', '-Duser.country=US', '-Dfile.encoding=UTF-8', '-Duser.timezone=Etc/UTC']

/**
 * Builds Java chaincode as Fabric's javaenv image does: a Gradle or Maven project into one jar with its dependencies,
 * and a folder of jars not at all. The jars are copied, because the next build replaces them while this one is running.
 */
export const javaBuilder: Builder = {
  type: 'java',

  async build(context) {
    const has = (name: string): boolean => existsSync(join(context.folder, name))
    let jars: readonly string[]
    if (has('build.gradle') || has('build.gradle.kts')) jars = await buildWithGradle(context)
    else if (has('pom.xml')) jars = [await buildWithMaven(context)]
    else jars = await jarsIn(context.folder, true)
    if (jars.length === 0) throw new Error('the project has no build.gradle, pom.xml or jar')
    for (const [index, jar] of jars.entries()) {
      const copy = join(context.output, `${index}.jar`)
      // With a separate user, the peer must not follow links that the build may have created.
      await (context.options.user === undefined ? copyFile(jar, copy) : context.run('cp', [jar, copy]))
    }
  },

  async launch({ folder, output, options }) {
    const home = options.env.JAVA_HOME ?? process.env.JAVA_HOME
    const jars = await jarsIn(output, false)
    const main = jars.length === 1 ? ['-jar', jars[0]!] : ['-cp', jars.join(delimiter), CONTRACT_ROUTER]
    return { command: home ? join(home, 'bin', 'java') : 'java', args: [...REGION, ...main], cwd: folder, transport: 'grpc' }
  },
}

async function buildWithGradle(context: BuildContext): Promise<string[]> {
  // A daemon would outlive the peer.
  const gradle = (...args: string[]) =>
    runTool(context, 'gradle', 'gradle/wrapper/gradle-wrapper.jar', ['--no-daemon', '--console=plain', '-q', ...args])
  try {
    await gradle('shadowJar')
  } catch (error) {
    if (!(error as Error).message.includes("Task 'shadowJar' not found")) throw error
    // The scripts of Fabric's test network build with the application plugin instead.
    await gradle('installDist', '-x', 'test')
    return jarsIn(join(context.folder, 'build', 'install'), true)
  }
  return [await builtJar(join(context.folder, 'build', 'libs'), 'the Shadow plugin')]
}

async function buildWithMaven(context: BuildContext): Promise<string> {
  await runTool(context, 'mvn', '.mvn/wrapper/maven-wrapper.properties', ['-B', '-q', '-Dmaven.test.skip=true', 'package'])
  return builtJar(join(context.folder, 'target'), 'maven-shade-plugin')
}

/** Runs the project's wrapper script if it is complete, and otherwise the installed tool. */
function runTool({ folder, run }: BuildContext, tool: string, wrapperFile: string, args: readonly string[]): Promise<string> {
  const hasWrapper = [`${tool}w`, wrapperFile].every((name) => existsSync(join(folder, name)))
  // Packages do not keep the executable bit.
  return hasWrapper ? run('bash', [`./${tool}w`, ...args]) : run(tool, args)
}

/**
 * Returns the jar with the dependencies, which Fabric requires to be named chaincode.jar. Other projects leave it among
 * much smaller jars, and among those of earlier versions, so this is the newest of the large ones.
 */
async function builtJar(folder: string, plugin: string): Promise<string> {
  const paths = existsSync(folder) ? await jarsIn(folder, false) : []
  const jars = await Promise.all(paths.map(async (path) => ({ path, stats: await stat(path) })))
  const largest = Math.max(...jars.map(({ stats }) => stats.size))
  const [newest] = jars
    .filter(({ path, stats }) => stats.size >= largest / 2 && !basename(path).startsWith('original-'))
    .sort((a, b) => b.stats.mtimeMs - a.stats.mtimeMs)
  if (newest !== undefined) return newest.path
  throw new Error(`the build left no jar in ${folder}; use ${plugin} to create chaincode.jar with its dependencies`)
}

async function jarsIn(folder: string, recursive: boolean): Promise<string[]> {
  const entries = await readdir(folder, { recursive, withFileTypes: true })
  return entries
    .filter((entry) => entry.name.endsWith('.jar') && !isForeignEntry(entry))
    .map(({ parentPath, name }) => join(parentPath, name))
    .sort()
}

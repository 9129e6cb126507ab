import { randomBytes } from 'node:crypto'
import { existsSync } from 'node:fs'
import { lchown, lstat, mkdir, readdir } from 'node:fs/promises'
import { basename, dirname, extname, join, resolve } from 'node:path'
import process from 'node:process'
import { loadConfigFile, prepareNetwork } from '@heddle/sdk'
import { DataFolder, readConfigFile, writeFileAtomic } from '@heddle/sdk/host'
import { stringify } from 'yaml'
import { composeText, planProject } from '../compose/compose-project.ts'
import { checkOverwrite, PRIVATE_FOLDER, Project } from '../compose/project.ts'
import { CommandError } from '../errors.ts'
import { loadNetwork } from '../network/load-network.ts'
import { type Output, table } from '../output.ts'

export interface ComposeOptions {
  readonly config: string
  readonly image: string
  readonly user?: string
  readonly force?: true
  readonly json?: true
}

const MARKER = '# Written by `heddle deploy compose`'
/** The user of the image. */
const DEFAULT_USER = '1000:1000'

/**
 * Writes a Compose project beside a network file, and prepares the folders that it mounts.
 *
 * @throws CommandError COMMAND_FILE_EXISTS, COMMAND_BAD_ARGUMENT, COMMAND_PORT_TAKEN; any error of `prepareNetwork`
 */
export async function compose({ config: file, image, force, json, ...options }: ComposeOptions, output: Output): Promise<void> {
  const uid = process.getuid?.()
  const { user = uid ? `${uid}:${process.getgid!()}` : DEFAULT_USER } = options
  if (!/^\d+:\d+$/.test(user)) throw new CommandError('COMMAND_BAD_ARGUMENT', `--user ${user}: expected UID:GID`, { user })
  const project = new Project(file, (await readConfigFile(file)).definition, await loadConfigFile(file))
  const networkFile = `${basename(file, extname(file))}.compose.yaml`
  const [composePath, networkPath] = ['compose.yaml', networkFile].map((name) => join(dirname(file), name)) as [string, string]
  if (force !== true) await checkOverwrite([composePath, networkPath], MARKER)
  const config = planProject(project, { image, user, networkFile })

  const header = (advice: string) => `${MARKER} from ${basename(file)}. ${advice}\n`
  // The source file may hold passwords.
  await writeFileAtomic(
    networkPath,
    header('Edit that file and repeat the command.') + stringify(project.definition, { lineWidth: 0 }),
    0o600,
  )
  await prepareNetwork(await loadNetwork(networkPath))
  for (const [path, variable] of project.passwords)
    if (!existsSync(resolve(project.folder, path)))
      await writeFileAtomic(resolve(project.folder, path), `${variable}=${randomBytes(24).toString('hex')}\n`, 0o600)
  if (existsSync(join(project.folder, PRIVATE_FOLDER)))
    await writeFileAtomic(join(project.folder, PRIVATE_FOLDER, '.gitignore'), '*\n')
  const data = new DataFolder(config.folder!)
  // Docker would create a missing folder as root.
  for (const path of [data.publicChannels, ...config.authorities.map(({ name }) => data.node(name))])
    await mkdir(path, { recursive: true, mode: 0o700 })
  const mounted = [data.public, data.nodes, data.organizations]
  if (uid === 0) for (const path of [networkPath, ...mounted]) await transfer(path, user.split(':').map(Number))
  await writeFileAtomic(composePath, header('Put your own settings in compose.override.yaml.') + composeText(project))

  const notes = [...project.notes]
  const services = Object.entries(project.services).map(([name, { image, ports }]) => ({ name, image, ports }))
  if (json === true)
    return output.json({ event: 'written', path: composePath, config: networkPath, folder: config.folder, services, notes })
  output.print(`wrote ${composePath} and ${networkPath}; the data is in ${config.folder}\n\n`)
  output.print(table(services.map(({ name, image, ports }) => [`  ${name}`, image, ports.join(' ')])))
  const at = dirname(file) === '.' ? '' : ` -f ${composePath}`
  output.print(`\nstart  docker compose${at} up -d\ncheck  heddle status -c ${networkPath}\n`)
  for (const note of notes) output.log(note)
}

/** Gives a file or a folder tree to the user of the containers, without following links. */
async function transfer(path: string, [uid, gid]: readonly number[]): Promise<void> {
  try {
    await lchown(path, uid!, gid!)
    if ((await lstat(path)).isDirectory()) for (const name of await readdir(path)) await transfer(join(path, name), [uid!, gid!])
  } catch (error) {
    // A running node may remove a file meanwhile.
    if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw error
  }
}

import { dirname, join } from 'node:path'
import { loadConfigFile, prepareNetwork } from '@heddle/sdk'
import { createFileAtomic, readConfigFile, writeFileAtomic } from '@heddle/sdk/host'
import { stringify } from 'yaml'
import { checkOverwrite, Project } from '../compose/project.ts'
import { CommandError } from '../errors.ts'
import { assignListeners, resourceName } from '../kubernetes/listeners.ts'
import { namespaceOf, planRelease, rolesOf } from '../kubernetes/release.ts'
import { checkPublic } from '../kubernetes/secrets.ts'
import { loadNetwork } from '../network/load-network.ts'
import { organizationsOf, unknownChoice } from '../network/selection.ts'
import { type Output, table } from '../output.ts'

export interface KubernetesOptions {
  readonly config: string
  readonly organization?: string
  readonly namespace?: string
  readonly image: string
  readonly force?: true
  readonly json?: true
}

const MARKER = '# Written by `heddle deploy kubernetes`'

/**
 * Writes the values and Secrets with which the chart runs one organization. It renews the certificates that are due.
 *
 * @throws CommandError COMMAND_FILE_EXISTS, COMMAND_BAD_ARGUMENT, COMMAND_NO_IDENTITY; any error of `prepareNetwork`
 */
export async function kubernetes(
  { config: file, image, force, json, ...options }: KubernetesOptions,
  output: Output,
): Promise<void> {
  const project = new Project(file, (await readConfigFile(file)).definition, await loadConfigFile(file))
  const { source } = project
  checkPublic(project.definition)
  if (source.nodes.length === 0 || source.folder === undefined)
    throw new CommandError(
      'COMMAND_BAD_ARGUMENT',
      "pods need addresses under 'nodes'; start with `heddle org init NAME --host '*.DOMAIN'`",
    )
  const all = [...new Map(organizationsOf(source).map((each) => [each.mspId, each])).values()]
  const organization = all.find(({ name }) => name === (options.organization ?? (all.length === 1 && name)))
  if (organization === undefined)
    throw unknownChoice(
      'organization',
      options.organization ?? 'is missing',
      all.map(({ name }) => name),
    )
  const release = resourceName(organization.name)
  const listeners = assignListeners(project, [...rolesOf(source, organization.mspId).keys()])
  const namespace = namespaceOf([...listeners.values()].flat(), options.namespace) ?? release
  if (!/^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$/.test(namespace))
    throw new CommandError('COMMAND_BAD_ARGUMENT', `--namespace ${namespace}: expected lowercase letters, digits and dashes`)
  const folder = join(dirname(file), 'kubernetes', all.length === 1 ? '' : release)
  const paths = { values: join(folder, 'values.yaml'), secrets: join(folder, 'secrets.yaml') }
  if (force !== true) await checkOverwrite(Object.values(paths), MARKER)

  await prepareNetwork(await loadNetwork(file))
  const { values, secrets } = await planRelease(project, organization.mspId, namespace, listeners)
  // Helm and kubectl read YAML 1.1, in which `no` is not a string.
  const yaml = (value: object) => stringify(value, { lineWidth: 0, aliasDuplicateObjects: false, compat: 'yaml-1.1' })
  await createFileAtomic(join(folder, '.gitignore'), 'secrets.yaml\n')
  await writeFileAtomic(paths.secrets, `${MARKER}. It has private keys.\n${secrets.map(yaml).join('---\n')}`, 0o600)
  await writeFileAtomic(paths.values, `${MARKER}. Put your own settings in a second file.\n${yaml({ image, ...values })}`)

  const notes = [...project.notes]
  if (json === true) return output.json({ event: 'written', ...paths, namespace, nodes: [...listeners.keys()], notes })
  output.print(`wrote ${paths.values} and ${paths.secrets}\n\n`)
  output.print(
    table([...listeners].map(([node, own]) => [`  ${node}`, own.map(({ host, port }) => `${host}:${port}`).join(' ')])),
  )
  output.print(
    `\nnext   kubectl apply --server-side -f ${paths.secrets}\n       helm upgrade --install ${release} CHART -n ${namespace} -f ${paths.values} --timeout 30m\n`,
  )
  for (const note of notes) output.log(note)
}

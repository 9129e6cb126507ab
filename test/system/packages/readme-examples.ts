import assert from 'node:assert/strict'
import { randomInt } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import { it } from 'vitest'
import { root } from '../../source-tree.ts'
import { once } from '../support/once.ts'
import { isFull } from '../support/settings.ts'
import { type Installed, PACKAGES, type Package, shell, type Workspace } from './workspace.ts'

/** The code blocks of a README up to the sentence "It prints `TEXT`". */
export interface Example {
  /** The shell blocks, which install the packages and run the example. */
  readonly script: string
  /** The other blocks, by the file name after their language. */
  readonly files: Readonly<Record<string, string>>
  readonly prints: string
}

/** Returns the first example in the README of a folder. */
export function firstExample(folder: string): Example {
  const [, text, prints] = /^(.*?)It prints `([^`]+)`/s.exec(readFileSync(join(root, folder, 'README.md'), 'utf8')) ?? []
  assert.ok(text !== undefined && prints !== undefined, 'the first example must be followed by "It prints `TEXT`"')
  let script = ''
  const files: Record<string, string> = {}
  for (const [, language, name, code] of text.matchAll(/^```(\w+) ?(\S*)\n(.*?)^```$/gms)) {
    assert.ok(language === 'sh' || name, `the ${language} block of the first example has no file name`)
    if (language === 'sh') script += code
    else files[name!] = code!
  }
  assert.match(script, /npm install .*CLONE\//, 'the first example must install the packages')
  return { script, files, prints }
}

/** Returns the archives of a package, of those that its example names, and of their dependencies. */
function archivesFor(name: string, files: Example['files']): string {
  const needed = new Set([
    name,
    ...(Object.values(files)
      .join()
      .match(/@heddle\/[a-z0-9-]+/g) ?? []),
  ])
  for (const each of needed) for (const other of PACKAGES.find(({ name }) => name === each)!.needs) needed.add(other)
  return PACKAGES.flatMap(({ name, archive }) => (needed.has(name) ? `CLONE/${archive}` : [])).join(' ')
}

/** The example of the CLI installs every package. */
const CLI = '@heddle/cli'

/**
 * Runs the first example of each package in an empty folder. In the long form each installs only the packages that it names and their
 * dependencies, so a missing dependency shows. In the short form the SDK does, and those that install only our packages link to the
 * installation of the CLI.
 */
export function readmeTests(workspace: Workspace): Installed {
  async function run({ name, folder }: Package): Promise<string> {
    const { script, files, prints } = firstExample(folder)
    // Fabric's usual ports may be in use, so they move to a random place below the ephemeral range.
    const prefix = randomInt(1_200, 3_000)
    const local = (text: string): string =>
      text.replace(/\b705(\d)\b/g, `${prefix}$1`).replaceAll('CLONE', `'${workspace.archives}'`)
    const cwd = workspace.project(
      basename(folder),
      Object.fromEntries(Object.entries(files).map(([name, code]) => [name, local(code)])),
    )
    const isLinked = !isFull && name !== CLI && name !== '@heddle/sdk'
    const commands = isLinked
      ? script.replace(/^npm install( CLONE\S+)+$/m, `ln -s '${await runs.get(CLI)!()}/node_modules'`)
      : script.replace('CLONE/heddle-*.tgz', (all) => (name === CLI ? all : archivesFor(name, files)))
    const output = await shell(cwd, local(commands))
    assert.ok(output.split('\n').includes(prints), `expected the line "${prints}" in:\n${output}`)
    return cwd
  }
  const runs = new Map(PACKAGES.map((each) => [each.name, once(() => run(each))]))
  for (const [name, run] of runs) it(`${name}: the README's first example runs`, run)
  return runs.get(CLI)!
}

import assert from 'node:assert/strict'
import { randomInt } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import { it } from 'vitest'
import { root } from '../../source-tree.ts'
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
  assert.match(script, /\S/, 'the first example must say how to run it')
  return { script, files, prints }
}

const ADD = /^npx heddle add (.*)$/m
const IN_STARTER = ['cli', 'contract', 'fabric', 'sdk']

/** Returns the archives of some packages and of their dependencies. */
function archivesFor(names: readonly string[]): string[] {
  const needed = new Set(names)
  for (const each of needed) for (const other of PACKAGES.find(({ name }) => name === each)!.needs) needed.add(other)
  return PACKAGES.flatMap(({ name, archive }) => (needed.has(name) ? archive : []))
}

/**
 * Runs the first example of each package in a folder of its own. In the long form each installs only the packages that it names and their
 * dependencies, so a missing dependency shows. In the short form they link to the shared installation.
 */
export function readmeTests(workspace: Workspace, installed: Installed): void {
  async function run({ name, folder }: Package): Promise<void> {
    const { script, files, prints } = firstExample(folder)
    const used = [
      name,
      ...(Object.values(files)
        .join()
        .match(/@heddle\/[a-z0-9-]+/g) ?? []),
    ]
    const available = [...IN_STARTER, ...(ADD.exec(script)?.[1]?.split(' ') ?? [])].map((each) => `@heddle/${each}`)
    for (const each of used) assert.ok(available.includes(each), `the example must add ${each}, which the starter lacks`)
    // Fabric's usual ports may be in use, so they move to a random place below the ephemeral range.
    const prefix = randomInt(1_200, 3_000)
    const local = (text: string): string => text.replace(/\b705(\d)\b/g, `${prefix}$1`)
    const cwd = workspace.project(basename(folder), {
      'package.json': '{ "type": "module" }',
      ...Object.fromEntries(Object.entries(files).map(([name, code]) => [name, local(code)])),
    })
    const project = await installed()
    const archives = archivesFor(used).map((archive) => `'${project}/vendor/${archive}'`)
    await shell(
      cwd,
      isFull ? `cp '${project}/.npmrc' .; npm install zod@4 ${archives.join(' ')}` : `ln -s '${project}/node_modules'`,
    )
    const output = await shell(cwd, local(script.replace(ADD, '')))
    assert.ok(output.split('\n').includes(prints), `expected the line "${prints}" in:\n${output}`)
  }
  for (const each of PACKAGES) it(`${each.name}: the README's first example runs`, () => run(each))
}
